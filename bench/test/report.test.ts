import t from 'tap'
import type { Measurement } from '#src/measure.js'
import { printReport, type Results } from '#src/report.js'
import { parseRow, rowTitle } from '#src/rows.js'
import { readSettings } from '#src/settings.js'
import type { SideName } from '#src/sides.js'

const measured = (perSecond: number, cpu: number): Measurement => ({
  seconds: 1,
  ok: perSecond,
  failed: 1,
  shed: 0,
  perSecond,
  p50: 2,
  p99: 4,
  p999: 5,
  max: 6,
  generatorCpu: 0.1,
  firstFailure: '',
  cpu: { all: 3 * cpu, leader: 2 * cpu, follower: cpu / 2 },
  rssPeak: 300 * 1024 ** 2,
})

const MIB = 1024 ** 2
const row = parseRow('put:64')
const SIDES: readonly { name: SideName; title: string }[] = [
  { name: 'ours', title: 'kvorum 1' },
  { name: 'etcd', title: 'etcd 2' },
  { name: 'etcd-defaults', title: 'etcd 2, defaults' },
]
const results: Results = new Map([
  [
    row.name,
    new Map<SideName, Measurement[]>([
      ['ours', [measured(100, 50), measured(300, 50), measured(200, 80)]],
      ['etcd', [measured(400, 25)]],
      ['etcd-defaults', [measured(500, 20)]],
    ]),
  ],
])

t.test('the tables: medians, each role, ratios, memory and garbage', async t => {
  const text = printReport({
    conditions: 'Here.',
    sides: SIDES,
    rows: [row],
    results,
    memory: new Map(SIDES.map(({ name }) => [name, { leader: 200 * MIB, follower: 100 * MIB }])),
    garbage: new Map([[row.name, { leader: 5_000.4, follower: NaN }]]),
  })
  t.equal(
    text,
    `Here.

| load              | system           | requests/s | spread | p50 ms | p99 ms | CPU µs | leader | follower | generator | failed |
| ----------------- | ---------------- | ---------: | -----: | -----: | -----: | -----: | -----: | -------: | --------: | -----: |
| put, 64 in flight | kvorum 1         |        200 |  100 % |   2.00 |   4.00 |    150 |    100 |     25.0 |      10 % |      3 |
| put, 64 in flight | etcd 2           |        400 |    0 % |   2.00 |   4.00 |   75.0 |   50.0 |     12.5 |      10 % |      1 |
| put, 64 in flight | etcd 2, defaults |        500 |    0 % |   2.00 |   4.00 |   60.0 |   40.0 |     10.0 |      10 % |      1 |

kvorum divided by the faster etcd of each load:

| load              | requests/s |  p50 |  p99 |  CPU | leader | follower |
| ----------------- | ---------: | ---: | ---: | ---: | -----: | -------: |
| put, 64 in flight |      0.400 | 1.00 | 1.00 | 2.50 |   2.50 |     2.50 |

Memory (resident set) after all loads, and the most that a node had until then:

| system           | leader MiB | follower MiB | most MiB |
| ---------------- | ---------: | -----------: | -------: |
| kvorum 1         |        200 |          100 |      300 |
| etcd 2           |        200 |          100 |      300 |
| etcd 2, defaults |        200 |          100 |      300 |

What a node of kvorum allocates in V8's heap for each request to the cluster:

| load              | leader bytes | follower bytes |
| ----------------- | -----------: | -------------: |
| put, 64 in flight |         5000 |            n/a |`,
  )
})

t.test('names of rows', async t => {
  t.equal(rowTitle(parseRow('put:256@leader')), 'put, 256 in flight at the leader')
  t.equal(rowTitle(parseRow('serializable:8')), 'serializable read, 8 in flight')
  t.equal(rowTitle(parseRow('read@2000')), 'read, 2000 a second')
  for (const name of ['put', 'put:', 'put:0', 'put:1@follower', 'get:1', ''])
    t.throws(() => parseRow(name), /write for example put:64/)
})

t.test('options', async t => {
  const settings = readSettings([])!
  t.match(settings, { plot: null, only: null, rounds: 3, measureMs: 4_000 })
  t.ok(settings.rows.some(({ name }) => name === 'read:256@leader'))
  t.equal(readSettings(['--plot'])!.plot, 'bench.svg')
  t.equal(readSettings(['--plot', '--rounds', '1'])!.plot, 'bench.svg')
  t.equal(readSettings(['--plot', 'x.svg'])!.plot, 'x.svg')
  t.equal(readSettings(['--help']), null)
  t.throws(() => readSettings(['--plot', '/there/is/no/such/folder/x.svg']), /there is no folder/)
  t.throws(() => readSettings(['--only', 'toString']), /write one of ours, etcd, etcd-defaults/)
  t.throws(() => readSettings(['--rounds', '1.5']), /--rounds 1\.5: write a whole number/)
  t.throws(() => readSettings(['--seconds', '-1']))
})
