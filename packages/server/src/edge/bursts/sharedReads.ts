import { encodeOp, type ClientRequest, type ClientResult } from '@kvorum/model'
import { resultBytes } from './resultBytes.js'

export type ReadRequest = Extract<ClientRequest, { kind: 'read' }>

/** One queued read. */
export interface Reader {
  /** Whether `result` would have to ask the node. */
  mustRead(): boolean
  result(): Promise<ClientResult>
  /** To be called once, whether it has asked for the result or not. */
  leave(): void
}

/** Queued reads that ask the same. */
interface Party {
  size: number
  /** Readers are numbered as they join. */
  joined: number
  latest: Reading | null
}

interface Reading {
  /** It began after the readers up to this number had arrived, so it is linearizable for them and for no later one. */
  readonly upTo: number
  readonly result: Promise<ClientResult>
  keptBytes: number
}

/** The results of queued reads. Clients that come in a burst mostly ask the same, which is then read once. */
export class SharedReads {
  readonly #parties = new Map<string, Party>()
  readonly #read: (request: ReadRequest) => Promise<ClientResult>
  #keptBytesLeft: number

  /** Results beyond `keptBytesMax` are dropped, and read again for the next reader. */
  constructor(read: (request: ReadRequest) => Promise<ClientResult>, keptBytesMax: number) {
    this.#read = read
    this.#keptBytesLeft = keptBytesMax
  }

  /** `own`: what the node has already answered to this reader, if anything. */
  join(request: ReadRequest, own: ClientResult | null): Reader {
    const bytes = own === null ? Infinity : resultBytes(own)
    return own !== null && this.#keeps(bytes) ? this.#alone(own, bytes) : this.#inParty(request)
  }

  #alone(result: ClientResult, bytes: number): Reader {
    return {
      mustRead: () => false,
      result: () => Promise.resolve(result),
      leave: () => void (this.#keptBytesLeft += bytes),
    }
  }

  #inParty(request: ReadRequest): Reader {
    const name = nameOf(request)
    const party = this.#parties.get(name) ?? { size: 0, joined: 0, latest: null }
    this.#parties.set(name, party)
    party.size++
    const number = ++party.joined
    const mustRead = (): boolean => number > (party.latest?.upTo ?? 0)
    return {
      mustRead,
      result: () => (mustRead() ? this.#begin(party, request) : party.latest!.result),
      leave: () => {
        if (--party.size > 0) return
        this.#forget(party)
        this.#parties.delete(name)
      },
    }
  }

  async #begin(party: Party, request: ReadRequest): Promise<ClientResult> {
    this.#forget(party)
    const reading: Reading = { upTo: party.joined, result: this.#read(request), keptBytes: 0 }
    party.latest = reading
    const result = await reading.result
    if (party.latest !== reading) return result
    const bytes = resultBytes(result)
    if (result.ok && this.#keeps(bytes)) reading.keptBytes = bytes
    else party.latest = null
    return result
  }

  #keeps(bytes: number): boolean {
    if (bytes > this.#keptBytesLeft) return false
    this.#keptBytesLeft -= bytes
    return true
  }

  #forget(party: Party): void {
    this.#keptBytesLeft += party.latest?.keptBytes ?? 0
    party.latest = null
  }
}

/** Equal for requests that get the same answer. Permissions have been checked already; only their version matters to the node. */
export function nameOf({ op, authority, ...options }: ReadRequest): string {
  return JSON.stringify([options, authority?.fence]) + Buffer.from(encodeOp(op)).toString('latin1')
}
