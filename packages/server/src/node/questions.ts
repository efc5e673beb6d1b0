import { LIMITS, type NodeId } from '@kvorum/model'
import type { TransportPort } from '@kvorum/node'
import type { Parcel, TransportEvents } from '@kvorum/peer'

/**
 * What members ask each other about themselves, over the connections that they have anyway. The node knows nothing of it:
 *
 *     ask(member, text) --> transport ==> transport --> answer(text)
 *                <---------------------------------------+
 */
export class Questions {
  /** Answers what another member asks; '' is no answer. */
  answer: (text: string) => Promise<string> = () => Promise.resolve('')
  readonly #open = new Map<number, { readonly to: NodeId; readonly end: (answer: string | null) => void }>()
  #port: TransportPort | null = null
  #last = 0
  #answering = 0

  /** Null: there was none within the time. Only for members that know such questions. */
  ask(to: NodeId, text: string, timeoutMs: number): Promise<string | null> {
    const port = this.#port
    if (port === null || this.#open.size >= OPEN_MAX) return Promise.resolve(null)
    const id = ++this.#last
    return new Promise(resolve => {
      const end = (answer: string | null): void => {
        clearTimeout(late)
        this.#open.delete(id)
        resolve(answer)
      }
      const late = setTimeout(() => end(null), timeoutMs)
      this.#open.set(id, { to, end })
      port.send(to, [{ kind: 'question', id, text }])
    })
  }

  /** Takes questions and answers out of what arrives. */
  events(events: TransportEvents): TransportEvents {
    return {
      ...events,
      onParcels: (from, parcels) => {
        const rest = parcels.some(isTelling) ? parcels.filter(parcel => !this.#take(from, parcel)) : parcels
        if (rest.length > 0) events.onParcels(from, rest)
      },
      onDown: peer => {
        this.#lost(peer)
        events.onDown(peer)
      },
      onDropped: (peer, parcels) => {
        if (parcels.some(isTelling)) this.#lost(peer)
        const rest = parcels.filter(parcel => !isTelling(parcel))
        if (rest.length > 0) events.onDropped(peer, rest)
      },
    }
  }

  port(port: TransportPort): TransportPort {
    this.#port = port
    return port
  }

  #take(from: NodeId, parcel: Parcel): boolean {
    if (parcel.kind === 'answer') {
      const asked = this.#open.get(parcel.id)
      if (asked?.to === from) asked.end(parcel.text === '' ? null : parcel.text)
    } else if (parcel.kind === 'question') void this.#reply(from, parcel.id, parcel.text)
    return isTelling(parcel)
  }

  async #reply(to: NodeId, id: number, question: string): Promise<void> {
    if (this.#answering >= ANSWERING_MAX) return
    this.#answering++
    const text = await this.answer(question).catch(() => '')
    this.#answering--
    this.#port?.send(to, [
      { kind: 'answer', id, text: text.length > LIMITS.tellingCharactersMax ? '' : text },
    ])
  }

  #lost(peer: NodeId): void {
    for (const { to, end } of [...this.#open.values()]) if (to === peer) end(null)
  }
}

/** Questions of this member without an answer, and others' that are being answered; those beyond get none. */
const OPEN_MAX = 1_024
const ANSWERING_MAX = 64

const isTelling = ({ kind }: Parcel): boolean => kind === 'question' || kind === 'answer'
