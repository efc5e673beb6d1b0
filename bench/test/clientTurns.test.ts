import t from 'tap'
import { COLUMNS, type Turn } from '#src/clients/turns.js'

t.test('one expensive turn counts towards the rate and the CPU times', async t => {
  const quiet: Turn = { calls: 400, seconds: 1, p50: 2, p99: 5, cpuMicros: 10, nodesCpuMicros: 50, failed: 0 }
  const merging: Turn = { ...quiet, calls: 100, p50: 8, p99: 30, cpuMicros: 19, nodesCpuMicros: 230 }
  t.strictSame(Object.fromEntries(COLUMNS.map(([title, read]) => [title, read([quiet, merging, quiet])])), {
    'calls/s': 300,
    'p50 ms': 2,
    'p99 ms': 5,
    'client CPU µs': 11,
    'nodes CPU µs': 70,
  })
})
