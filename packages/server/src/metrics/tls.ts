import { Counter, Gauge, type Registry } from 'prom-client'
import type { TlsStatus } from '../tls/setup.js'

/** Certificates, and connections that they kept out. The result takes a fresh reading. */
export function createTlsMetrics(registry: Registry, status: () => TlsStatus): () => void {
  const registers = [registry]
  const labelNames = ['side'] as const
  const notAfter = new Gauge({
    name: 'kvorum_tls_certificate_not_after_seconds',
    help: 'Expiry of the certificate in use, in seconds since the Unix epoch.',
    labelNames,
    registers,
  })
  const reloads = new Counter({
    name: 'kvorum_tls_reloads_total',
    help: 'Successful reloads of changed certificates.',
    labelNames,
    registers,
  })
  const failedReloads = new Counter({
    name: 'kvorum_tls_reload_failures_total',
    help: 'Failed reloads of changed certificates.',
    labelNames,
    registers,
  })
  const failing = new Gauge({
    name: 'kvorum_tls_reload_failing',
    help: 'Whether the certificate files have changed and cannot be used.',
    labelNames,
    registers,
  })
  const failures = new Counter({
    name: 'kvorum_tls_client_failures_total',
    help: 'Failed TLS handshakes with clients.',
    registers,
  })
  const plain = new Gauge({
    name: 'kvorum_peer_urls_without_tls',
    help: 'Peer URLs on other machines that do not use https, as known at startup.',
    registers,
  })
  return () => {
    const { sources, failedHandshakes, plainPeerUrls } = status()
    for (const counter of [reloads, failedReloads, failures]) counter.reset()
    for (const { side, ...source } of sources) {
      notAfter.set({ side }, Math.round(source.notAfter / 1000))
      reloads.inc({ side }, source.reloads)
      failedReloads.inc({ side }, source.failedReloads)
      failing.set({ side }, source.isReloadFailing ? 1 : 0)
    }
    failures.inc(failedHandshakes)
    plain.set(plainPeerUrls)
  }
}
