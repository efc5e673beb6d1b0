import {
  AUTHORITATIVE_ANSWER,
  decode,
  encode,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  type Answer,
  type OptAnswer,
  type Packet,
  type Question,
} from 'dns-packet'
import { meaningOf, type Meaning } from './names.js'
import { addressRecords, authority, notEverything, ordered, srvRecords, type Place } from './records.js'

/** What answers are made of. */
export interface DnsSource {
  /** Null: there is no such service. Empty: none of its instances is healthy. Rejects where that is not known now. */
  readonly service: (service: string) => Promise<readonly Place[] | null>
  readonly members: (side: 'client' | 'peer', secure: boolean) => Promise<readonly Place[]>
}

export interface ResponderParts {
  /** In small letters, without a dot at its end. */
  readonly domain: string
  readonly source: DnsSource
  readonly random: () => number
  /** By the name that DNS has for the outcome, or `dropped`. */
  readonly counted: (outcome: Outcome) => void
}

const RCODES = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5 } as const
export type Rcode = keyof typeof RCODES
export type Outcome = Rcode | 'BADVERS' | 'dropped'

interface Reply {
  readonly rcode: Rcode
  readonly answers?: readonly Answer[]
  readonly additionals?: readonly Answer[]
}

/** Over UDP: what passes through every network in one piece, and what all may be sent. */
const UDP_BYTES_MAX = 1_232
const UDP_BYTES_MIN = 512
const TCP_BYTES_MAX = 65_535
const HEAD_BYTES = 12
const QUERY_ADDITIONALS_MAX = 2

/** A question, as far as it could be read. */
interface Query {
  readonly id: number
  readonly flags: number
  readonly question: Question
  readonly edns: OptAnswer | null
}

/** Answers one message to DNS with one, or with none. Never rejects. */
export class Responder {
  readonly #parts: ResponderParts

  constructor(parts: ResponderParts) {
    this.#parts = parts
  }

  async answer(message: Buffer, isUdp: boolean): Promise<Buffer | null> {
    try {
      return await this.#answer(message, isUdp)
    } catch {
      // There is a question for which no answer can be written: whoever asks it is not to end the server.
      this.#parts.counted('dropped')
      return null
    }
  }

  async #answer(message: Buffer, isUdp: boolean): Promise<Buffer | null> {
    const { counted } = this.#parts
    // To answer an answer would never end.
    if (message.length < HEAD_BYTES || (message[2]! & 0x80) !== 0) {
      counted('dropped')
      return null
    }
    const query = read(message)
    if (typeof query === 'string') {
      counted(query)
      return refusal(message, query)
    }
    if ((query.edns?.ednsVersion ?? 0) !== 0) {
      counted('BADVERS')
      return encode(packetOf(query, { rcode: 'NOERROR' }, [], 1))
    }
    const reply = await this.#replyTo(query.question).catch((): Reply => ({ rcode: 'SERVFAIL' }))
    counted(reply.rcode)
    const isNegative = (reply.rcode === 'NOERROR' || reply.rcode === 'NXDOMAIN') && !reply.answers?.length
    const authorities = isNegative ? [authority(this.#parts.domain)] : []
    const most = Math.min(UDP_BYTES_MAX, Math.max(UDP_BYTES_MIN, query.edns?.udpPayloadSize ?? 0))
    return fitted(packetOf(query, reply, authorities), isUdp ? most : TCP_BYTES_MAX)
  }

  async #replyTo({ name, type }: Question): Promise<Reply> {
    const { domain } = this.#parts
    const meaning = meaningOf(name, domain)
    if (meaning.kind === 'foreign' || type === 'AXFR' || type === 'IXFR') return { rcode: 'REFUSED' }
    const places = await this.#placesOf(meaning)
    if (places === null) return { rcode: 'NXDOMAIN' }
    if ((type as string) === 'ANY') return { rcode: 'NOERROR', answers: [notEverything(name)] }
    if (type === 'SOA' && meaning.kind === 'domain')
      return { rcode: 'NOERROR', answers: [{ ...authority(domain), name } as Answer] }
    const found = ordered(places, this.#parts.random)
    if (found.length === 0) return { rcode: 'NOERROR' }
    if (type === 'SRV' && meaning.kind !== 'address' && meaning.kind !== 'domain')
      return { rcode: 'NOERROR', ...srvRecords(name, found, domain) }
    const hasAddresses = (type === 'A' || type === 'AAAA') && !name.startsWith('_')
    return { rcode: 'NOERROR', answers: hasAddresses ? addressRecords(name, type, found) : [] }
  }

  /** Null: there is no such name. */
  async #placesOf(meaning: Meaning): Promise<readonly Place[] | null> {
    const { source } = this.#parts
    switch (meaning.kind) {
      case 'domain':
        return (await Promise.all([false, true].map(secure => source.members('client', secure)))).flat()
      case 'members': {
        const members = await source.members(meaning.side, meaning.secure)
        return members.length === 0 ? null : members
      }
      case 'service':
        return source.service(meaning.service)
      case 'address':
        return [{ host: meaning.address, port: 0, weight: 1, priority: 0 }]
      case 'folder':
        return []
      case 'nothing':
      case 'foreign':
        return null
    }
  }
}

/** Of signs that come back as they were sent, with dots nowhere but between the labels. */
const NAME = /^(?:\.|(?:(?!\.)[\x21-\x7e])+(?:\.(?:(?!\.)[\x21-\x7e])+)*)$/

/** The question, or how it is refused. */
function read(message: Buffer): Query | Rcode {
  if (((message[2]! >> 3) & 0xf) !== 0) return 'NOTIMP'
  const [questions, answers, authorities, additionals] = [4, 6, 8, 10].map(at => message.readUInt16BE(at))
  const isPlain = questions === 1 && answers === 0 && authorities === 0
  if (!isPlain || additionals! > QUERY_ADDITIONALS_MAX) return 'FORMERR'
  try {
    const { id = 0, flags = 0, questions: [question] = [], additionals: more = [] } = decode(message)
    if (question === undefined || !NAME.test(question.name)) return 'FORMERR'
    if (question.class !== 'IN') return 'REFUSED'
    const edns = more.filter(record => record.type === 'OPT')
    return edns.length > 1 ? 'FORMERR' : { id, flags, question, edns: edns[0] ?? null }
  } catch {
    return 'FORMERR'
  }
}

/** Nothing but the head: what stands behind it is not understood. */
function refusal(message: Buffer, rcode: Rcode): Buffer {
  const head = Buffer.alloc(HEAD_BYTES)
  message.copy(head, 0, 0, 2)
  head[2] = 0x80 | (message[2]! & 0x79)
  head[3] = RCODES[rcode]
  return head
}

function packetOf(
  { id, flags, question, edns }: Query,
  { rcode, answers = [], additionals = [] }: Reply,
  authorities: readonly Answer[],
  extendedRcode = 0,
): Packet {
  const own = rcode === 'REFUSED' ? 0 : AUTHORITATIVE_ANSWER
  const opt = { type: 'OPT', name: '.', udpPayloadSize: UDP_BYTES_MAX, extendedRcode, flags: 0, options: [] }
  return {
    type: 'response',
    id,
    flags: own | (flags & RECURSION_DESIRED) | RCODES[rcode],
    questions: [question],
    answers: [...answers],
    authorities: [...authorities],
    additionals: [...additionals, ...(edns === null ? [] : [opt as unknown as Answer])],
  }
}

/** Addresses of hosts can be asked for. Where answers are left out, the client is told to ask again over TCP. */
function fitted(packet: Packet, bytesMax: number): Buffer {
  const whole = encode(packet)
  if (whole.length <= bytesMax) return whole
  const additionals = packet.additionals!.filter(({ type }) => type === 'OPT')
  const bare = encode({ ...packet, additionals })
  if (bare.length <= bytesMax) return bare
  const answers = [...packet.answers!]
  const flags = packet.flags! | TRUNCATED_RESPONSE
  for (;;) {
    answers.pop()
    const part = encode({ ...packet, flags, answers, additionals })
    if (part.length <= bytesMax || answers.length === 0) return part
  }
}
