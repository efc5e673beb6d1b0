import { parseArgs } from 'node:util'
import { backups } from './big/backups.js'
import { manyDeletions } from './big/deletions.js'
import { failover } from './big/failover.js'
import { longHistory } from './big/history.js'
import { manyKeys } from './big/keys.js'
import { manyLeases } from './big/leases.js'
import { longLogs } from './big/logs.js'
import { busyMove } from './big/move.js'
import { outage } from './big/outage.js'
import { quietWatchers } from './big/quietWatchers.js'
import { stalledWatchers } from './big/stalledWatchers.js'
import { manyWatchers } from './big/watchers.js'
import { wideWatch } from './big/wideWatch.js'
import { Clusters } from './clusters.js'
import { machineLine } from './machine.js'
import { positive } from './options.js'

/** Many keys, watchers, leases and revisions, each beside a small number of them in the same run. */
const USAGE = `npm run bench:big -- [options]
  --only NAME        keys, watchers, stalled, prefixes, shards, leases, deletions, history, outage, logs, failover, move or backups
  --keys N           compared with a hundredth of them (10000000; needs up to 15 GB of disk)
  --distinct-values  the keys get values that cannot be compressed
  --watchers N       of one key, compared with a tenth of them (10000)
  --stalled N        watchers that do not read, compared with a tenth of them and with none (1000)
  --prefixes N       with a watcher each, compared with a tenth of them (10000)
  --shards N         that one watcher covers, compared with a tenth of them (1000)
  --leases N         that end within a second, compared with a tenth of them (100000)
  --deletions N      keys that are deleted and compacted, next to a few others (300000)
  --history N        revisions in a hundred shards that a member gets as snapshots, compared with a tenth (500000)
  --outage N         shards that are written while a member is down, compared with a tenth (300)
  --logs N           puts to a hundred shards before a member restarts, compared with a tenth (600000)
  --failover N       shards while a leader is killed, compared with a tenth of them and with one (300)
  --move N           keys of a busy shard that moves to a fourth member (600000)
  --backups N        keys in a snapshot file, made by members that have all shards or only some (200000)`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    keys: { type: 'string', default: '10000000' },
    watchers: { type: 'string', default: '10000' },
    stalled: { type: 'string', default: '1000' },
    prefixes: { type: 'string', default: '10000' },
    shards: { type: 'string', default: '1000' },
    leases: { type: 'string', default: '100000' },
    deletions: { type: 'string', default: '300000' },
    history: { type: 'string', default: '500000' },
    outage: { type: 'string', default: '300' },
    logs: { type: 'string', default: '600000' },
    failover: { type: 'string', default: '300' },
    move: { type: 'string', default: '600000' },
    backups: { type: 'string', default: '200000' },
    'distinct-values': { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const TRIALS = {
  watchers: manyWatchers,
  stalled: stalledWatchers,
  prefixes: quietWatchers,
  shards: wideWatch,
  leases: manyLeases,
  deletions: manyDeletions,
  history: longHistory,
  outage,
  logs: longLogs,
  failover,
  move: busyMove,
  backups,
  keys: (clusters: Clusters, count: number) => manyKeys(clusters, count, values['distinct-values']),
}

const names = (Object.keys(TRIALS) as (keyof typeof TRIALS)[]).filter(name => name === (values.only ?? name))
if (values.help || names.length === 0) {
  console.log(USAGE)
  process.exitCode = values.help ? 0 : 2
} else {
  const clusters = new Clusters()
  console.log(`${machineLine()}. Three replicas of each shard.`)
  for (const name of names) {
    console.log(`\n${await TRIALS[name](clusters, positive(name, values[name]))}`)
    await clusters.closeAll()
  }
}
