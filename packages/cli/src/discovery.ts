import { commandTimeoutOf, type GlobalValues } from './globals.js'
import type { Io } from './io.js'

/** Where a domain was named, the endpoints are what its SRV records say. */
export async function withDiscovery(io: Io, globals: GlobalValues): Promise<GlobalValues> {
  const { 'discovery-srv': domain, 'discovery-srv-name': name, 'insecure-discovery': insecure } = globals
  if (domain === '') return globals
  const suffix = name === '' ? '' : `-${name}`
  const services = [
    { scheme: 'https', service: `_etcd-client-ssl${suffix}._tcp.${domain}` },
    ...(insecure ? [{ scheme: 'http', service: `_etcd-client${suffix}._tcp.${domain}` }] : []),
  ]
  const found = await Promise.all(
    services.map(async ({ scheme, service }) =>
      (await io.resolveService(service, commandTimeoutOf(globals)))
        // The target ".", which Node reports as an empty name, means that the service is not offered (RFC 2782).
        .filter(({ host }) => host !== '')
        .map(({ host, port }) => `${scheme}://${host}:${port}`),
    ),
  )
  const endpoints = found.flat().join()
  if (endpoints === '')
    throw new Error(`${domain} has no SRV records ${services.map(({ service }) => service).join(' and ')}`)
  return { ...globals, endpoints }
}
