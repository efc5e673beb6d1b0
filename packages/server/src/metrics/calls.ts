import type { Registry } from 'prom-client'
import type { StageTimes } from '@kvorum/model'
import { ALL_CALLS, type CallLabels } from './callLabels.js'
import { Durations, GRPC_BUCKETS } from './durations.js'
import { readMetric, type Sample } from './readMetric.js'
import { readRequestDurations } from './requests.js'
import { StageHistogram } from './stages.js'

/** Counts of calls, under the names that gRPC middlewares use, whatever the transport. */
export interface CallMetrics {
  started(call: CallLabels): void
  /** A call that was let in, by the version that its client says it has; '' where it says none. */
  admitted(call: CallLabels, clientVersion: string): void
  /**
   * `code` is the status' name, such as OK or INVALID_ARGUMENT; `readsOnly`: a transaction in which nothing could have
   * been written.
   */
  handled(call: CallLabels, code: string, seconds: number, readsOnly?: boolean): void
  slow(call: CallLabels): void
  /** Of a unary call, in the node. */
  stages(times: StageTimes): void
  /** Messages of calls, one way or the other. */
  message(call: CallLabels, direction: 'received' | 'sent'): void
  received(bytes: number): void
  sent(bytes: number): void
  /** Writes that had no leader, or no answer in time. */
  failedWrites(): number
  totals(): CallTotals
}

/** Reads and writes of keys since the start, and how long they took; see Durations.counts. */
export interface CallTotals {
  readonly writes: number
  readonly reads: number
  readonly durations: readonly number[]
}

/** How long calls took, by what came of them. */
export class Outcomes {
  readonly good = new Durations()
  readonly bad = new Durations()
}

/** What happened with the calls of one RPC. */
export class Tally {
  started = 0
  received = 0
  sent = 0
  slow = 0
  /** Dashboards subtract and divide these, and get nothing where one is missing: so some are there from the start. */
  readonly byCode = new Map([
    ['OK', 0],
    ['UNAVAILABLE', 0],
  ])
  readonly durations = new Outcomes()
  /** Of transactions that only read. */
  readonly reading = new Outcomes()

  hasEnded(): boolean {
    return [...this.byCode.values()].some(count => count > 0)
  }

  all(): Durations[] {
    return [this.durations, this.reading].flatMap(({ good, bad }) => [good, bad])
  }
}

export function createCallMetrics(registry: Registry): CallMetrics {
  const tallies = new Map(ALL_CALLS.map(call => [call, new Tally()]))
  const tallyOf = (call: CallLabels): Tally => tallies.get(call)!
  const counter = (name: string, help: string, samples: () => Sample[]): void =>
    readMetric(registry, 'counter', name, help, samples)
  const counterOf = (name: string, help: string, count: 'started' | 'received' | 'sent'): void =>
    counter(name, help, () =>
      [...tallies].map(([call, tally]) => ({ labels: labelsOf(call), value: tally[count] })),
    )
  counterOf('grpc_server_started_total', 'RPCs started, over gRPC or the HTTP gateway.', 'started')
  counterOf(
    'grpc_server_msg_received_total',
    'Request messages received, over gRPC or the HTTP gateway.',
    'received',
  )
  counterOf('grpc_server_msg_sent_total', 'Response messages sent, over gRPC or the HTTP gateway.', 'sent')
  counter('grpc_server_handled_total', 'RPCs completed, by status code, over gRPC or the HTTP gateway.', () =>
    [...tallies].flatMap(([call, { byCode }]) =>
      [...byCode].map(([code, value]) => ({
        labels: { ...labelsOf(call), grpc_code: goName(code) },
        value,
      })),
    ),
  )
  readMetric(registry, 'histogram', DURATION, 'Latency of unary requests, in seconds.', () =>
    [...tallies]
      .filter(([call, tally]) => call.type === 'unary' && tally.hasEnded())
      .flatMap(([call, tally]) => Durations.samples(tally.all(), DURATION, shortLabelsOf(call))),
  )
  readMetric(registry, 'histogram', HANDLING, 'Duration of RPCs from start to end, in seconds.', () =>
    [...tallies]
      .filter(([, tally]) => tally.hasEnded())
      .flatMap(([call, tally]) => Durations.samples(tally.all(), HANDLING, labelsOf(call), GRPC_BUCKETS)),
  )
  readRequestDurations(registry, tallies)
  counter(
    'kvorum_slow_requests_total',
    'Unary requests that took longer than --warning-unary-request-duration.',
    () =>
      [...tallies]
        .filter(([, { slow }]) => slow > 0)
        .map(([call, { slow }]) => ({ labels: shortLabelsOf(call), value: slow })),
  )
  const stages = new StageHistogram(registry)
  const bytes = { received: 0, sent: 0 }
  counter('etcd_network_client_grpc_received_bytes_total', 'Bytes received from clients.', () => [
    { labels: {}, value: bytes.received },
  ])
  counter('etcd_network_client_grpc_sent_bytes_total', 'Bytes sent to clients.', () => [
    { labels: {}, value: bytes.sent },
  ])
  let failedWrites = 0
  const versions = new ClientVersions()
  counter('etcd_server_client_requests_total', 'Client requests accepted, by client API version.', () =>
    versions.samples(),
  )
  return {
    started: call => void tallyOf(call).started++,
    admitted: (call, clientVersion) =>
      versions.count(call.type === 'unary' ? 'unary' : 'stream', clientVersion),
    handled: (call, code, seconds, readsOnly = false) => {
      const { byCode, durations, reading } = tallyOf(call)
      byCode.set(code, (byCode.get(code) ?? 0) + 1)
      const { good, bad } = readsOnly ? reading : durations
      ;(code === 'OK' ? good : bad).observe(seconds)
      if (wasUnanswered(code, seconds) && isWrite(call) && !readsOnly) failedWrites++
    },
    slow: call => void tallyOf(call).slow++,
    stages: times => stages.observe(times),
    message: (call, direction) => void tallyOf(call)[direction]++,
    received: count => void (bytes.received += count),
    sent: count => void (bytes.sent += count),
    failedWrites: () => failedWrites,
    totals: () => {
      const endedOf = (calls: readonly CallLabels[]): number =>
        calls.reduce((sum, call) => sum + endedCalls(tallyOf(call)), 0)
      return {
        writes: endedOf(WRITING),
        reads: endedOf(READING),
        durations: Durations.counts([...WRITING, ...READING].flatMap(call => tallyOf(call).all())),
      }
    },
  }
}

const WRITES: ReadonlySet<string> = new Set([
  ...['Put', 'DeleteRange', 'Txn', 'Compact', 'LeaseGrant', 'LeaseRevoke'],
])
const isWrite = ({ method }: CallLabels): boolean => WRITES.has(method)

/** A client that gives up sooner says nothing about the cluster. */
const GIVEN_UP_SECONDS = 0.5

/** Most clients give up before the server does. */
const wasUnanswered = (code: string, seconds: number): boolean =>
  code === 'UNAVAILABLE' ||
  ((code === 'CANCELLED' || code === 'DEADLINE_EXCEEDED') && seconds >= GIVEN_UP_SECONDS)

const WRITING = ALL_CALLS.filter(isWrite)
const READING = ALL_CALLS.filter(({ method }) => method === 'Range' || method === 'RangeStream')

const endedCalls = ({ byCode }: Tally): number => [...byCode.values()].reduce((sum, count) => sum + count, 0)

const DURATION = 'kvorum_request_duration_seconds'
const HANDLING = 'grpc_server_handling_seconds'

const shortLabelsOf = (call: CallLabels): Sample['labels'] => ({
  grpc_service: call.service,
  grpc_method: call.method,
})
const labelsOf = (call: CallLabels): Sample['labels'] => ({ ...shortLabelsOf(call), grpc_type: call.type })

/** Clients choose what they send: after so many versions the rest are one. */
const VERSIONS_MAX = 50

class ClientVersions {
  readonly #counts = { unary: new Map<string, number>(), stream: new Map<string, number>() }
  readonly #versions = new Set<string>()

  count(type: 'unary' | 'stream', version: string): void {
    const label = this.#labelOf(version)
    const counts = this.#counts[type]
    counts.set(label, (counts.get(label) ?? 0) + 1)
  }

  #labelOf(version: string): string {
    if (version === '') return 'unknown'
    if (this.#versions.has(version)) return version
    if (this.#versions.size === VERSIONS_MAX) return 'other'
    this.#versions.add(version)
    return version
  }

  samples(): Sample[] {
    return (['unary', 'stream'] as const).flatMap(type =>
      [...this.#counts[type]].map(([version, value]) => ({
        labels: { type, client_api_version: version },
        value,
      })),
    )
  }
}

/** Dashboards know the codes as Go spells them: InvalidArgument, and Canceled with one l. */
const goName = (code: string): string =>
  code === 'OK'
    ? code
    : code
        .toLowerCase()
        .replace(/(?:^|_)([a-z])/g, (_, letter: string) => letter.toUpperCase())
        .replace('Cancelled', 'Canceled')
