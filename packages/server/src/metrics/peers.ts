import type { Registry } from 'prom-client'
import type { NodeId } from '@kvorum/model'
import type { PeerTally } from '@kvorum/peer'
import { Durations } from './durations.js'
import { readMetric, type Sample } from './readMetric.js'

/** What happened on the connections with other members, under etcd's names. */
export interface PeerTallies {
  readonly tallyOf: (peer: NodeId) => PeerTally
  readonly forgetTally: (peer: NodeId) => void
}

/** Doubling from a tenth of a millisecond to three seconds. */
const ROUND_TRIP_BUCKETS = Array.from({ length: 16 }, (_, exponent) => 0.0001 * 2 ** exponent)
const ROUND_TRIP = 'etcd_network_peer_round_trip_time_seconds'

class Tally implements PeerTally {
  sentBytes = 0
  receivedBytes = 0
  sendFailures = 0
  readonly roundTrips = new Durations(ROUND_TRIP_BUCKETS)
  readonly roundTrip = (seconds: number): void => this.roundTrips.observe(seconds)
}

export function createPeerTallies(registry: Registry): PeerTallies {
  const tallies = new Map<NodeId, Tally>()
  const each = (sample: (tally: Tally, peer: string) => Sample[]) => (): Sample[] =>
    [...tallies].flatMap(([peer, tally]) => sample(tally, peer.toString(16)))
  const counter = (name: string, help: string, label: 'To' | 'From', count: Count): void =>
    readMetric(
      registry,
      'counter',
      name,
      help,
      each((tally, peer) => [{ labels: { [label]: peer }, value: tally[count] }]),
    )
  counter('etcd_network_peer_sent_bytes_total', 'Bytes sent to another member.', 'To', 'sentBytes')
  counter(
    'etcd_network_peer_received_bytes_total',
    'Bytes received from another member.',
    'From',
    'receivedBytes',
  )
  counter(
    'etcd_network_peer_sent_failures_total',
    'Failed messages and failed connection attempts to another member.',
    'To',
    'sendFailures',
  )
  readMetric(
    registry,
    'histogram',
    ROUND_TRIP,
    'Time to open a connection to another member, in seconds, measured every ten seconds.',
    each((tally, To) => Durations.samples([tally.roundTrips], ROUND_TRIP, { To }, ROUND_TRIP_BUCKETS)),
  )
  const tallyOf = (peer: NodeId): Tally => {
    const known = tallies.get(peer)
    if (known !== undefined) return known
    const tally = new Tally()
    tallies.set(peer, tally)
    return tally
  }
  return { tallyOf, forgetTally: peer => void tallies.delete(peer) }
}

type Count = 'sentBytes' | 'receivedBytes' | 'sendFailures'
