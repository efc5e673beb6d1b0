import { TLSSocket } from 'node:tls'
import { parentPort } from 'node:worker_threads'
import type { ClientSocket } from '@kvorum/grpc'
import { ClientPort, type PortTls, type Protocol } from '../edge/port.js'
import { commonNameOf } from '../tls/judge.js'
import { refusalOf } from '../tls/port.js'
import { Link, ownCopy } from './link.js'
import type { Certificates, Order, Report } from './messages.js'

/** The program of the connection thread: the same ports as the main thread would have, with their connections put on the link. */
const main = parentPort!
// After all sockets that were ready have been read.
const link = new Link<Report>(main, flush => setImmediate(flush))
const ports = new Map<number, ClientPort>()
const followers = new Set<() => void>()
/** They come before the first port that needs them. */
let certificates: Certificates | null = null
let lastId = 0

const tls: PortTls = {
  options: () => certificates!.options,
  follow: change => {
    followers.add(change)
    return () => followers.delete(change)
  },
  refusal: socket => refusalOf(certificates!.rules, socket),
  onFailure: (remote, problem) => link.post({ kind: 'handshakeFailed', remote, problem }),
}

main.on('message', (message: Order | ArrayBuffer) =>
  message instanceof ArrayBuffer ? link.receive(message) : obey(message),
)

function obey(order: Order): void {
  switch (order.kind) {
    case 'certificates':
      certificates = order.certificates
      for (const change of followers) change()
      return
    case 'listen':
      return listen(order)
    case 'stopListening':
      return ports.get(order.port)?.stopListening()
    case 'close':
      for (const port of ports.values()) port.destroy()
      return main.close()
  }
}

function listen({ port, place, options }: Extract<Order, { kind: 'listen' }>): void {
  const targets = {
    grpc: (socket: ClientSocket) => announce(port, 'grpc', socket),
    http: (socket: ClientSocket) => announce(port, 'http', socket),
  }
  const listener = new ClientPort(targets, options, place.secure ? tls : null)
  ports.set(port, listener)
  listener.listen(place).then(
    addresses => link.post({ kind: 'listening', port, addresses }),
    (error: NodeJS.ErrnoException) => link.post({ kind: 'cannotListen', port, code: error.code }),
  )
}

function announce(port: number, protocol: Protocol, socket: ClientSocket): void {
  // Nobody would tell of its end.
  if (socket.destroyed) return
  const id = ++lastId
  const { remoteAddress, remotePort } = socket
  const encrypted = socket instanceof TLSSocket
  const certificateName = encrypted ? commonNameOf(socket.getPeerCertificate()) : null
  const connection = { id, protocol, remoteAddress, remotePort, encrypted, certificateName }
  link.post({ kind: 'opened', port, connection })
  carry(id, socket)
}

function carry(id: number, socket: ClientSocket): void {
  const line = link.open(id, {
    data: bytes => {
      if (!socket.writable) return
      const { length } = bytes
      socket.write(socket.writableLength > 0 ? ownCopy(bytes) : bytes, () => line.took(length))
    },
    room: () => socket.resume(),
    ended: () => socket.end(() => line.finish()),
    finished: () => {},
    closed: () => socket.destroy(),
  })
  socket.on('data', (bytes: Buffer) => {
    line.send(bytes)
    if (line.isFull) socket.pause()
  })
  socket.on('end', () => line.end())
  socket.on('close', () => line.close())
}
