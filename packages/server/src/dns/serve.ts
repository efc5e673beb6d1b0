import { Counter, type Registry } from 'prom-client'
import type { ServerConfig } from '../config/config.js'
import { hostPortOf } from '../config/urls.js'
import type { Edge } from '../edge/edge.js'
import { trusted } from '../services/trusted.js'
import { StartError } from '../wiring.js'
import { DnsListener } from './listener.js'
import { remembered } from './remembered.js'
import { Responder, type Outcome } from './responder.js'
import { sourceOf } from './source.js'

/** Between two lines of the log about questions that were not answered. */
const TELL_MS = 60_000

/** Answers DNS where --dns-listen says so. Rejects with a StartError where an address cannot be used. */
export async function serveDns(
  edge: Edge,
  { services }: ServerConfig,
  registry: Registry,
): Promise<readonly DnsListener[]> {
  const { dnsListen, dnsDomain: domain, zone } = services
  if (dnsListen.length === 0) return []
  const questions = new Counter({
    name: 'kvorum_dns_questions_total',
    help: 'DNS queries to this member, by outcome: a DNS response code, or dropped. Only with --dns-listen.',
    labelNames: ['outcome'],
    registers: [registry],
  })
  let toldAt = -Infinity
  const counted = (outcome: Outcome): void => {
    questions.inc({ outcome })
    if ((outcome !== 'FORMERR' && outcome !== 'dropped') || performance.now() < toldAt + TELL_MS) return
    toldAt = performance.now()
    edge.logger.warn(
      { outcome },
      'A DNS query was malformed or dropped. kvorum_dns_questions_total counts all of them',
    )
  }
  const source = remembered(sourceOf(trusted(edge), zone), () => performance.now())
  const responder = new Responder({ domain, source, random: Math.random, counted })
  const listener = new DnsListener(
    (message, isUdp) => responder.answer(message, isUdp),
    () => counted('dropped'),
  )
  for (const place of dnsListen) {
    try {
      const { host: address, port } = await listener.listen(place)
      edge.logger.info({ address, port, domain }, 'answering DNS')
    } catch (error) {
      listener.close()
      throw new StartError(problemOf(hostPortOf(place), (error as NodeJS.ErrnoException).code))
    }
  }
  return [listener]
}

function problemOf(address: string, code: string | undefined): string {
  const what = `--dns-listen: the address ${address}`
  if (code === 'EADDRINUSE') return `${what} is already in use.`
  if (code === 'EADDRNOTAVAIL') return `${what} does not belong to this machine.`
  if (code === 'EACCES') return `${what} is not allowed for this user; use a port of 1024 or higher.`
  return `${what} cannot be used (${code ?? 'unknown error'}).`
}
