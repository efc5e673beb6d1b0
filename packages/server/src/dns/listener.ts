import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { createServer, isIP, type Server, type Socket } from 'node:net'
import { LIMITS, type HostPort } from '@kvorum/model'

/** Null: no answer is owed. Never rejects. */
export type AnswerDns = (message: Buffer, isUdp: boolean) => Promise<Buffer | null>

export interface DnsBounds {
  readonly questionsMax: number
  readonly connectionsMax: number
}

const BOUNDS: DnsBounds = {
  questionsMax: LIMITS.dnsQuestionsMax,
  connectionsMax: LIMITS.dnsConnectionsMax,
}

/** Connections on which nothing is asked for so long are closed. */
const IDLE_MS = 10_000
const LENGTH_BYTES = 2
/** Of a question over TCP: names are short, and whatever else may be in it is not. */
const QUESTION_BYTES_MAX = 4_096

/** One address where DNS is answered, over UDP and TCP. */
export class DnsListener {
  readonly #answer: AnswerDns
  readonly #dropped: () => void
  readonly #bounds: DnsBounds
  readonly #sockets = new Set<Socket>()
  readonly #servers: (UdpSocket | Server)[] = []
  #underWay = 0

  /** `dropped` is called for each question that there was no room for. */
  constructor(answer: AnswerDns, dropped: () => void, bounds = BOUNDS) {
    this.#answer = answer
    this.#dropped = dropped
    this.#bounds = bounds
  }

  /** Where it listens. Rejects with the system's error. */
  async listen({ host, port }: HostPort): Promise<HostPort> {
    // A client may end its side after the question and still wait for the answer.
    const tcp = createServer({ allowHalfOpen: true }, socket => this.#serve(socket))
    tcp.maxConnections = this.#bounds.connectionsMax
    this.#servers.push(tcp)
    await new Promise<void>((resolve, reject) =>
      tcp.once('error', reject).listen({ host, port, ipv6Only: true, exclusive: true }, resolve),
    )
    const bound = (tcp.address() as { readonly port: number }).port
    const udp = createSocket({ type: isIP(host) === 6 ? 'udp6' : 'udp4', ipv6Only: isIP(host) === 6 })
    this.#servers.push(udp)
    await new Promise<void>((resolve, reject) =>
      udp.once('error', reject).bind({ port: bound, address: host, exclusive: true }, resolve),
    )
    // What goes wrong with one question is no matter for the others.
    for (const server of [tcp, udp]) server.removeAllListeners('error').on('error', () => {})
    udp.on('message', (message, from) => void this.#reply(udp, message, from.port, from.address))
    return { host, port: bound }
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy()
    for (const server of this.#servers.splice(0)) server.close()
  }

  async #reply(udp: UdpSocket, message: Buffer, port: number, address: string): Promise<void> {
    if (this.#underWay >= this.#bounds.questionsMax || port === 0) return this.#dropped()
    this.#underWay++
    const answer = await this.#answer(message, true)
    this.#underWay--
    if (answer !== null && this.#servers.includes(udp)) udp.send(answer, port, address, () => {})
  }

  /** One question after the other; the next is not read before the answer to the last one is taken. */
  #serve(socket: Socket): void {
    this.#sockets.add(socket)
    socket.setTimeout(IDLE_MS, () => socket.destroy())
    socket.on('error', () => {})
    socket.once('close', () => this.#sockets.delete(socket))
    void this.#converse(socket).then(
      () => socket.end(),
      () => socket.destroy(),
    )
  }

  async #converse(socket: Socket): Promise<void> {
    let waiting = Buffer.alloc(0)
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      waiting = Buffer.concat([waiting, chunk])
      while (waiting.length >= LENGTH_BYTES) {
        const end = LENGTH_BYTES + waiting.readUInt16BE(0)
        if (end > QUESTION_BYTES_MAX) return
        if (waiting.length < end) break
        const answer = await this.#answer(waiting.subarray(LENGTH_BYTES, end), false)
        waiting = waiting.subarray(end)
        if (answer === null) return
        await sent(socket, answer)
      }
    }
  }
}

const sent = (socket: Socket, answer: Buffer): Promise<void> =>
  new Promise((resolve, reject) => {
    const head = Buffer.alloc(LENGTH_BYTES)
    head.writeUInt16BE(answer.length)
    socket.write(Buffer.concat([head, answer]), error => (error ? reject(error) : resolve()))
  })
