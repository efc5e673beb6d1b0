import type { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { setImmediate as nextRound } from 'node:timers/promises'
import type { Test } from 'tap'
import { GrpcServer, type Call, type CallSink, type ServerOptions, type Service } from '@kvorum/grpc'
import { FLAG, FRAME } from '#src/frames.js'
import { data, Hearing, HELLO, message, ping, type Heard } from './wire.js'

const PATIENCE_MS = 60_000
/** What a call may send before it hears more: at first, and once it has been given more room. */
export const FIRST_WINDOW = 65_535
export const CALL_WINDOW = 512 * 1024

export async function until(what: string, condition: () => boolean): Promise<void> {
  const end = performance.now() + PATIENCE_MS
  while (!condition()) {
    if (performance.now() > end) throw new Error(`waited in vain for ${what}`)
    await nextRound()
  }
}

/** A socket without a network: a test says what comes in which pieces, and when the client reads. */
export class Client extends Duplex {
  readonly hearing = new Hearing()
  /** Every write of the server's, by its length. */
  readonly writes: number[] = []
  reads = true
  #marks = 0
  #unread: (() => void) | null = null

  constructor() {
    super({ allowHalfOpen: false, highWaterMark: 16 * 1024 })
  }

  /** Gives the server this chunk, now. */
  say(...bytes: readonly Uint8Array[]): void {
    if (!this.destroyed) this.emit('data', Buffer.concat(bytes))
  }

  /** Until the server has said all that it has to say to what it has heard. */
  async settled(): Promise<void> {
    const mark = ++this.#marks
    this.say(ping(mark))
    const isAnswer = ({ type, flags, payload }: Heard): boolean =>
      type === FRAME.ping && flags === 1 && payload.readUInt32BE(0) === mark
    await until('the answer to a ping', () => this.isOver || this.hearing.frames.some(isAnswer))
    // What has waited for room is sent in later rounds.
    await this.rounds(3)
  }

  /** Lets the event loop go round. */
  async rounds(count: number): Promise<void> {
    for (let round = 0; round < count; round++) await nextRound()
  }

  /** The server has ended the connection, or it was lost. */
  get isOver(): boolean {
    return this.writableEnded || this.destroyed
  }

  /** Sends one message as fast as the server takes it. */
  async upload(stream: number, payload: Uint8Array): Promise<void> {
    const bytes = message(payload)
    for (let sent = 0; sent < bytes.length;) {
      const size = Math.min(16_384, bytes.length - sent, this.#room(stream) - sent)
      if (size > 0) this.say(data(stream, bytes.subarray(sent, sent + size)))
      else await until('room for more', () => this.isOver || this.#room(stream) > sent)
      if (this.isOver) return
      sent += Math.max(0, size)
    }
    this.say(data(stream, Buffer.of(), FLAG.endStream))
  }

  /** Bytes that the server has taken for a call or will take, from the beginning. */
  #room(stream: number): number {
    const updates = this.hearing.of(FRAME.windowUpdate).filter(heard => heard.stream === stream)
    return updates.reduce((sum, { payload }) => sum + payload.readUInt32BE(0), FIRST_WINDOW)
  }

  resumeReading(): void {
    this.reads = true
    const unread = this.#unread
    this.#unread = null
    unread?.()
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    const take = (): void => {
      this.writes.push(chunk.length)
      this.hearing.push(chunk)
      done()
    }
    if (this.reads) take()
    else this.#unread = take
  }

  override _final(done: () => void): void {
    done()
    this.push(null)
  }
}

/** What became of every call that a server opened. */
export interface Ledger {
  readonly opened: Call[]
  readonly gone: Call[]
  readonly messages: Buffer[]
}

/** Bytes that tell where they belong. */
export function pattern(length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length)
  for (let at = 0; at < length; at++) bytes[at] = (at * 31 + (at >> 8)) & 255
  return bytes
}

const PATHS: readonly string[] = ['/one', '/echo', '/keep', '/many', '/refuse']

/**
 * `/one` answers what it was sent, at the end; `/echo` every message at once; `/keep` never; `/many` as many bytes as the
 * message says; `/refuse` refuses with its text.
 */
export class Echo implements Service, Ledger {
  readonly opened: Call[] = []
  readonly gone: Call[] = []
  readonly messages: Buffer[] = []
  readonly halfClosed: Call[] = []
  readonly #messagesOf = new Map<Call, Buffer[]>()

  messagesOf(call: Call): readonly Buffer[] {
    return this.#messagesOf.get(call) ?? []
  }

  forget(): void {
    for (const list of [this.opened, this.gone, this.messages, this.halfClosed]) list.length = 0
    this.#messagesOf.clear()
  }

  open(call: Call): CallSink | { code: number; details: string } {
    this.opened.push(call)
    const { path } = call.head
    if (!PATHS.includes(path)) return { code: 12, details: `no ${path}` }
    const parts: Buffer[] = []
    const heard: Buffer[] = []
    this.#messagesOf.set(call, heard)
    return {
      message: bytes => {
        const copy = Buffer.from(bytes)
        this.messages.push(copy)
        heard.push(copy)
        if (path === '/echo') call.write(copy)
        else parts.push(call.keep(bytes))
      },
      halfClosed: () => {
        this.halfClosed.push(call)
        if (path === '/echo') call.end()
        if (path === '/one') call.answer(Buffer.concat(parts))
        if (path === '/many') call.answer(pattern(Number(Buffer.concat(parts).toString())))
        if (path === '/refuse') call.refuse({ code: 9, details: Buffer.concat(parts).toString() })
      },
      gone: () => void this.gone.push(call),
    }
  }
}

export interface Rig {
  readonly server: GrpcServer
  readonly service: Echo
  /** The server's clock, which stands still unless a test moves it. */
  readonly time: { now: number }
  /** A connection whose client has said hello. */
  readonly connect: (hello?: Uint8Array) => Client
}

export function start(t: Test, options: Partial<ServerOptions> = {}, service = new Echo()): Rig {
  const time = { now: 1000 }
  const server = new GrpcServer(service, { clock: () => time.now, ...options })
  const clients = new Set<Client>()
  t.teardown(() => {
    for (const client of clients) client.destroy()
  })
  return {
    server,
    service,
    time,
    connect: (hello = HELLO) => {
      const client = new Client()
      clients.add(client)
      client.once('close', () => clients.delete(client))
      server.accept(client as unknown as Socket)
      client.say(hello)
      return client
    },
  }
}
