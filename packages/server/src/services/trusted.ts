import { TRUSTED, type ClientRequest, type KvNode, type RequestOptions } from '@kvorum/model'
import { nodeThrough } from '../auth/nodeThrough.js'
import type { Edge } from '../edge/edge.js'

/** The edge for what the server does on its own account, whatever users and roles there are. */
export function trusted<Part extends Pick<Edge, 'node'>>(edge: Part): Part {
  const { node } = edge
  const request = (asked: ClientRequest, options?: RequestOptions) =>
    node.request({ ...asked, authority: TRUSTED }, options)
  const openWatch: KvNode['openWatch'] = receive => {
    const stream = node.openWatch(receive)
    return {
      send: asked =>
        stream.send(
          asked.kind === 'create'
            ? { kind: 'create', create: { ...asked.create, authRevision: TRUSTED.fence } }
            : asked,
        ),
      consumed: bytes => stream.consumed(bytes),
      close: () => stream.close(),
    }
  }
  return { ...edge, node: nodeThrough(node, { request, openWatch }) }
}
