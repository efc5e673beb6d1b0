import {
  Client,
  status as Status,
  type ChannelCredentials,
  type ChannelOptions,
  type StatusObject,
} from '@grpc/grpc-js'

type OpenStream = Client['makeBidiStreamRequest']

/**
 * grpc-js starts a call a few microtasks after it is made, even if it was canceled in between. Such a stream would stay
 * open on the server and keep the process alive, so this client cancels it a second time once it has started.
 *
 * Not a subclass, because declaring one would load the library in programs that only use embedded nodes.
 */
export function grpcClient(
  address: string,
  credentials: ChannelCredentials,
  options: ChannelOptions,
): Client {
  const client = new Client(address, credentials, options)
  const open = client.makeBidiStreamRequest.bind(client)
  client.makeBidiStreamRequest = ((...given: Parameters<OpenStream>) => {
    const stream = open(...given)
    return stream.once('status', ({ code }: StatusObject) => {
      if (code === Status.CANCELLED) setImmediate(() => stream.cancel())
    })
  }) as OpenStream
  return client
}
