import { LIMITS, SERVICE_WORD } from '@kvorum/model'
import { duration } from './duration.js'
import { accepted, rejected, type Flag } from './flag.js'

/** Not given is 0: a replica on every member. */
const replicas: Flag<number> = {
  kind: 'number',
  argument: 'count',
  fallback: '',
  help: 'Number of replicas of each shard in a new cluster, 1 to 7. Default: one on every member.',
  parse: given => {
    if (given === '') return accepted(0)
    const count = /^[0-9]{1,15}$/.test(given) ? Number(given) : 0
    return count >= 1 && count <= LIMITS.replicasPerShardMax
      ? accepted(count)
      : rejected(`must be a whole number from 1 to ${LIMITS.replicasPerShardMax}, not "${given}"`)
  },
}

const SPLIT_BYTES_MIN = 1024 * 1024

const splitSize: Flag<number | null> = {
  kind: 'number',
  argument: 'bytes',
  fallback: '',
  help:
    'Split a shard automatically when it is larger; 0: never. Default: 268435456 with more members than replicas ' +
    'per shard, else 0.',
  parse: given => {
    if (given === '') return accepted(null)
    const bytes = /^[0-9]{1,15}$/.test(given) ? Number(given) : Number.NaN
    return bytes === 0 || bytes >= SPLIT_BYTES_MIN
      ? accepted(bytes)
      : rejected(`must be 0 or a whole number of at least ${SPLIT_BYTES_MIN} bytes, not "${given}"`)
  },
}

const mergeSize: Flag<number> = {
  kind: 'number',
  argument: 'bytes',
  fallback: '0',
  help: 'Merge two neighbouring shards automatically when they are smaller than this together and get few requests; 0: never.',
  parse: given =>
    /^[0-9]{1,15}$/.test(given)
      ? accepted(Number(given))
      : rejected(`must be a whole number of bytes, not "${given}"`),
}

/** What is part of a key stays: the cluster's id comes of them. */
const splitKeys: Flag<readonly string[]> = {
  kind: 'text',
  argument: 'keys',
  fallback: '',
  help: 'Keys at which a new cluster is split into shards, in ascending order; keep the flag at later starts.',
  verbatim: true,
  parse: given =>
    accepted(
      given
        .split(',')
        .map(key => key.trim())
        .filter(key => key !== ''),
    ),
}

const NO_ZONE = 'none'

/** An empty one is refused: it comes of a variable that is not set, and the member would count as if it stood alone. */
const zone: Flag<string> = {
  kind: 'text',
  argument: 'name',
  fallback: NO_ZONE,
  help: 'Zone of this member, such as a rack or a city. The replicas of a shard are spread across zones.',
  parse: given => {
    if (given.toLowerCase() === NO_ZONE) return accepted('')
    return SERVICE_WORD.test(given)
      ? accepted(given)
      : rejected(
          `must be 1 to 63 letters, digits, dots, colons, hyphens and underscores, not ${JSON.stringify(given)}`,
        )
  },
}

/** How keys are cut into shards, and where these live. */
export const SHARD_FLAGS = {
  'initial-split-keys': splitKeys,
  replicas,
  zone,
  'dead-node-after': duration(
    '5m',
    10_000,
    'How long a member may be down before its replicas are rebuilt on other members.',
  ),
  'shard-split-size': splitSize,
  'shard-merge-size': mergeSize,
} as const satisfies Readonly<Record<string, Flag<unknown>>>
