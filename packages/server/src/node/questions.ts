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

  /**
   * Null: there was none within the time. Only for members that know such questions. `through`: the member that relays the question,
   * and the answer; it must know them, too.
   */
  ask(to: NodeId, text: string, timeoutMs: number, through: NodeId | null = null): Promise<string | null> {
    if (this.#port === null || this.#open.size >= OPEN_MAX) return Promise.resolve(null)
    const id = ++this.#last
    return new Promise(resolve => {
      const end = (answer: string | null): void => {
        clearTimeout(late)
        this.#open.delete(id)
        resolve(answer)
      }
      const late = setTimeout(() => end(null), timeoutMs)
      this.#open.set(id, { to, end })
      this.#send(to, through, { kind: 'question', id, text })
    })
  }

  /** Takes questions and answers out of what arrives. */
  events(events: TransportEvents): TransportEvents {
    return {
      ...events,
      onParcels: (from, parcels) => {
        const rest = parcels.some(isForQuestions)
          ? parcels.filter(parcel => !this.#take(from, parcel))
          : parcels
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

  #send(to: NodeId, through: NodeId | null, message: Telling): void {
    this.#port?.send(through ?? to, [through === null ? message : { kind: 'relay', to, message }])
  }

  #take(sender: NodeId, parcel: Parcel): boolean {
    const { from, message } = parcel.kind === 'relayed' ? parcel : { from: sender, message: parcel }
    if (message.kind === 'answer') {
      const asked = this.#open.get(message.id)
      if (asked?.to === from) asked.end(message.text === '' ? null : message.text)
    } else if (message.kind === 'question') void this.#reply(from, from === sender ? null : sender, message)
    return isTelling(message)
  }

  async #reply(to: NodeId, through: NodeId | null, { id, text: question }: Telling): Promise<void> {
    if (this.#answering >= ANSWERING_MAX) return
    this.#answering++
    const text = await this.answer(question).catch(() => '')
    this.#answering--
    this.#send(to, through, {
      kind: 'answer',
      id,
      text: text.length > LIMITS.tellingCharactersMax ? '' : text,
    })
  }

  #lost(peer: NodeId): void {
    for (const { to, end } of [...this.#open.values()]) if (to === peer) end(null)
  }
}

/** Questions of this member without an answer, and others' that are being answered; those beyond get none. */
const OPEN_MAX = 1_024
const ANSWERING_MAX = 64

const isTelling = ({ kind }: Parcel): boolean => kind === 'question' || kind === 'answer'

/** What this member is only asked to relay goes to the node, like any other message. */
const isForQuestions = (parcel: Parcel): boolean =>
  isTelling(parcel.kind === 'relayed' ? parcel.message : parcel)

type Telling = Extract<Parcel, { kind: 'question' | 'answer' }>
