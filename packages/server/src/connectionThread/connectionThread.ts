import type { AddressInfo } from 'node:net'
import { isArrayBuffer } from 'node:util/types'
import { Worker } from 'node:worker_threads'
import type { ClientPlace } from '../config/urls.js'
import type { Port, PortOptions, PortTargets } from '../edge/port.js'
import type { ClientTls } from '../tls/port.js'
import { Link } from './link.js'
import type { Opened, Order, Report } from './messages.js'
import { ThreadSocket } from './threadSocket.js'

/**
 * A thread that has the clients' sockets: it accepts, does TLS, reads and writes. The main thread gets the bytes of all
 * connections in batches (docs/decisions/0032-a-thread-for-connections.md).
 *
 *     socket <-> TLS <-> connectionWorker.ts  <= link =>  ThreadSocket <-> grpc | http
 */
export class ConnectionThread {
  readonly #link: Link<Order>
  readonly #tls: ClientTls | null
  readonly #ports: ThreadPort[] = []
  readonly #exited: Promise<void>
  readonly #unfollow: () => void

  constructor(tls: ClientTls | null, fatal: (reason: string) => void) {
    const worker = new Worker(new URL('./connectionWorker.js', import.meta.url), {
      // What was given to load into this process is not meant for this thread.
      execArgv: [],
      env: {},
    })
    this.#tls = tls
    // The answers of one turn are all written before the next tick.
    this.#link = new Link(worker, flush => process.nextTick(flush))
    this.#exited = new Promise(resolve => worker.once('exit', () => resolve()))
    worker.on('message', (message: Report | ArrayBuffer) =>
      isArrayBuffer(message) ? this.#link.receive(message) : this.#hear(message),
    )
    worker.on('error', error => {
      for (const port of this.#ports) port.bound?.reject(error)
      fatal(`The connection thread failed, please report it: ${error.stack ?? error.message}`)
    })
    this.#unfollow = tls?.follow(() => this.#sendCertificates()) ?? (() => {})
    this.#sendCertificates()
  }

  port(targets: PortTargets, options: PortOptions): Port {
    const port = new ThreadPort(this.#link, this.#ports.length, targets, options)
    this.#ports.push(port)
    return port
  }

  /** Resolves when the thread has ended, and its addresses are free. */
  close(): Promise<void> {
    this.#unfollow()
    this.#link.post({ kind: 'close' })
    return this.#exited
  }

  #sendCertificates(): void {
    if (this.#tls === null) return
    const certificates = { options: this.#tls.options(), rules: this.#tls.rules() }
    this.#link.post({ kind: 'certificates', certificates })
  }

  #hear(report: Report): void {
    if (report.kind === 'handshakeFailed') return this.#tls?.onFailure(report.remote, report.problem)
    const port = this.#ports[report.port]!
    switch (report.kind) {
      case 'listening':
        return port.bound?.resolve(report.addresses)
      case 'cannotListen':
        return port.bound?.reject(Object.assign(new Error('cannot listen'), { code: report.code }))
      case 'opened':
        return port.accept(report.connection)
    }
  }
}

interface Binding {
  readonly resolve: (addresses: readonly AddressInfo[]) => void
  readonly reject: (error: Error) => void
}

/** Stands on the main thread for a `ClientPort` of the connection thread. */
class ThreadPort implements Port {
  /** Null until it is told to listen. */
  bound: Binding | null = null
  readonly #link: Link<Order>
  readonly #number: number
  readonly #targets: PortTargets
  readonly #options: PortOptions
  readonly #sockets = new Set<ThreadSocket>()
  #destroyed = false

  constructor(link: Link<Order>, number: number, targets: PortTargets, options: PortOptions) {
    this.#link = link
    this.#number = number
    this.#targets = targets
    this.#options = options
  }

  listen(place: ClientPlace): Promise<readonly AddressInfo[]> {
    this.#link.post({ kind: 'listen', port: this.#number, place, options: this.#options })
    return new Promise((resolve, reject) => (this.bound = { resolve, reject }))
  }

  get connections(): number {
    return this.#sockets.size
  }

  stopListening(): void {
    this.#link.post({ kind: 'stopListening', port: this.#number })
  }

  destroy(): void {
    this.#destroyed = true
    for (const socket of this.#sockets) socket.destroy()
  }

  accept(opened: Opened): void {
    const socket = new ThreadSocket(this.#link, opened)
    if (this.#destroyed) return void socket.destroy()
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    this.#targets[opened.protocol](socket)
  }
}
