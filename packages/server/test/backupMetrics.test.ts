import t from 'tap'
import { Registry } from 'prom-client'
import { BackupMetrics } from '#src/metrics/backups.js'

const WEEK_MS = 604_800_000

t.test('the first backup is due at the start, and later ones an interval after the last', async t => {
  t.capture(Date, 'now', () => 5_000)
  const registry = new Registry()
  const metrics = new BackupMetrics(registry, WEEK_MS)
  metrics.setLatest(undefined)
  t.match(await registry.metrics(), /^kvorum_backup_due_timestamp_seconds 5$/m)
  metrics.setLatest(9_000)
  t.match(await registry.metrics(), /^kvorum_backup_due_timestamp_seconds 604809$/m)
  t.match(await registry.metrics(), /^kvorum_backup_last_timestamp_seconds 9$/m)
})
