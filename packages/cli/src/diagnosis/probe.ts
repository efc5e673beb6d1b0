import { connect as connectPlain, type Socket } from 'node:net'
import { connect as connectSecurely, type ConnectionOptions } from 'node:tls'
import type { Place } from './place.js'

/** How far a server lets somebody come who begins to speak HTTP/2. */
export type Probe =
  | { readonly kind: 'failed'; readonly error: NodeJS.ErrnoException }
  | { readonly kind: 'late' }
  /** It hung up before the TLS handshake was complete. */
  | { readonly kind: 'noHandshake' }
  | Answered

export interface Answered {
  readonly kind: 'answered'
  /** What came first; nothing where it hung up. */
  readonly first: Buffer
}

/** What every connection begins with: the preface, and settings of which none differs from the usual ones. */
const GREETING = Buffer.concat([
  Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1'),
  Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0),
])

/** Never rejects, and leaves nothing open. `tls` null: without. */
export function probe(place: Place, tls: ConnectionOptions | null, timeoutMs: number): Promise<Probe> {
  return new Promise(resolve => {
    const socket = open(place, tls)
    const done = (outcome: Probe): void => {
      clearTimeout(late)
      socket.destroy()
      resolve(outcome)
    }
    const late = setTimeout(() => done({ kind: 'late' }), timeoutMs)
    let isOpen = false
    socket.once(tls === null ? 'connect' : 'secureConnect', () => {
      isOpen = true
      socket.write(GREETING)
    })
    socket.once('data', (first: Buffer) => done({ kind: 'answered', first }))
    socket.once('end', () =>
      done(isOpen ? { kind: 'answered', first: Buffer.alloc(0) } : { kind: 'noHandshake' }),
    )
    socket.on('error', error => done({ kind: 'failed', error }))
  })
}

function open({ host, port, socketPath }: Place, tls: ConnectionOptions | null): Socket {
  const to = socketPath === null ? { host, port } : { path: socketPath }
  return tls === null ? connectPlain(to) : connectSecurely({ ...to, ...tls, ALPNProtocols: ['h2'] })
}

/** A frame of settings is what a server that speaks HTTP/2 says first. */
export const isHttp2 = (first: Buffer): boolean => first.length > 3 && first[3] === 4
