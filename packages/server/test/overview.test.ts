import { appendFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import type { MemberOverview, MemberReport, ShardOverview } from '@kvorum/model'
import { SILENT } from '#src/logging.js'
import { diagnose, markedShards, type Facts } from '#src/overview/diagnosis.js'
import { EVENT_KINDS } from '#src/overview/eventKinds.js'
import { EventLog } from '#src/overview/eventLog.js'

const PACKAGES = fileURLToPath(new URL('../../../', import.meta.url))

t.test('every line of the log that counts as an event is written somewhere', async t => {
  const source = ['node', 'server']
    .flatMap(room => {
      const folder = join(PACKAGES, room, 'src')
      return readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(path => join(folder, path))
    })
    .filter(path => path.endsWith('.ts') && !path.endsWith('eventKinds.ts'))
    .map(path => readFileSync(path, 'utf8'))
    .join('\n')
  for (const text of Object.keys(EVENT_KINDS)) t.ok(source.includes(`'${text}'`), text)
})

t.test('restarts are not counted as changes of leader', async t => {
  const earlier = [1, 2, 3, 4, 5].map(term => ({
    number: Date.now() - 60_000 + term,
    text: 'Leader elected',
    facts: { group: 0, term },
  }))
  const folder = t.testdir({ 'events.jsonl': earlier.map(event => `${JSON.stringify(event)}\n`).join('') })
  const events = new EventLog()
  await events.keepIn(folder)
  const elect = (group: number, term: number): void => events.add('info', 'Leader elected', { group, term })
  elect(0, 6)
  elect(1, 6)
  t.equal(events.electionsSince(0), 0)
  elect(1, 6)
  t.equal(events.electionsSince(0), 0, 'the same leader was heard again')
  elect(1, 7)
  elect(1, 8)
  elect(0, 7)
  t.equal(events.electionsSince(0), 2)
  t.equal(events.electionsSince(Infinity), 0)
  events.add('info', 'Leader elected', { group: 1, term: 9, handover: true })
  t.equal(events.electionsSince(0), 2, 'a handover is planned')
  await events.close()
})

t.test('events outlive a restart, also where their file was cut short or is full', async t => {
  const folder = t.testdir()
  const first = new EventLog()
  const logger = first.over(SILENT)
  logger.info({ group: 0, term: 3n }, 'Leader elected')
  logger.info({}, 'nothing that anybody would look for')
  await first.keepIn(folder)
  logger.warn({ path: 'x'.repeat(5_000) }, 'something odd')
  await first.close()
  appendFileSync(join(folder, 'events.jsonl'), '{"number":1,"te')

  const second = new EventLog()
  await second.keepIn(folder)
  t.match(second.latest(10), [
    { level: 'info', kind: 'election', text: 'Leader elected', facts: { group: 0, term: '3' } },
    { level: 'warn', kind: 'other', text: 'something odd', facts: {} },
  ])
  writeFileSync(join(folder, 'events.jsonl'), 'x'.repeat(600 * 1024))
  const third = new EventLog()
  await third.keepIn(folder)
  third.add('info', 'Leader elected', {})
  await third.close()
  t.ok(statSync(join(folder, 'events.jsonl')).size < 1_000)
})

const WELL: MemberReport = {
  version: '1',
  time: '2026-01-01T00:00:00.000Z',
  uptimeSeconds: 60,
  isReady: true,
  problems: [],
  slowness: null,
  diskRoom: 'enough',
  cpu: 0.1,
  memoryBytes: 1e8,
  eventLoopDelayMs: 1,
  diskWriteMs: 2,
  diskFreeBytes: 5e9,
  diskTotalBytes: 1e10,
  dataBytes: 1e6,
  quotaBytes: 2e9,
  revision: 7,
  writesPerSecond: 0,
  readsPerSecond: 0,
  callMs: 0,
  watchers: 3,
  slowWatchers: 0,
  leases: 0,
  certificatesEnd: null,
  peers: [],
  replicas: [{ shard: 1, isLeader: true, lag: 0 }],
}

const member = (id: string, report: MemberReport | null): MemberOverview => ({
  id,
  name: `n${id}`,
  clientUrls: [],
  peerUrls: [`http://${id}:2380`],
  isLearner: false,
  report,
  silence: report === null ? 'there is no connection to it' : '',
})

const facts = (members: readonly MemberOverview[], more: Partial<Facts> = {}): Facts => ({
  cluster: 'c',
  time: WELL.time,
  answeredBy: '1',
  members,
  shards: [],
  alarms: [],
  plan: null,
  elections: 0,
  ...more,
})

const THREE = [member('1', WELL), member('2', WELL), member('3', WELL)]

t.test('members that share a name are pointed out', async t => {
  const [first, second, third] = THREE
  t.match(diagnose(facts([first!, { ...second!, name: 'n1' }, third!])), {
    length: 1,
    0: { code: 'nameShared', subject: 'n1', text: /at http:\/\/1:2380 and http:\/\/2:2380 .* n1\.$/ },
  })
  t.same(diagnose(facts(THREE.map(each => ({ ...each, name: '' })))), [], 'members that have no name yet')
})

t.test('the doctor finds one cause for each trouble', async t => {
  const cases: readonly (readonly [code: string, change: Partial<MemberReport>])[] = [
    ['slowDisk', { diskWriteMs: 900 }],
    ['slowDisk', { slowness: 'disk' }],
    ['eventLoopLate', { eventLoopDelayMs: 300, cpu: 1 }],
    ['quotaLow', { dataBytes: 1.9e9 }],
    ['diskLow', { diskFreeBytes: 1e8 }],
    ['diskFull', { diskFreeBytes: 1e8, diskRoom: 'full' }],
    ['diskFull', { diskRoom: 'behind', isReady: false, problems: ['the disk is full'] }],
    ['replicaLags', { replicas: [{ shard: 2, isLeader: false, lag: 50_000 }] }],
    ['clockDiffers', { time: '2026-01-01T00:00:09.000Z' }],
    ['certificateEnds', { certificatesEnd: '2026-01-03T00:00:00.000Z' }],
    ['backupFailed', { backupFailure: 'no space left on device' }],
    ['backupFailed', { backupFailure: 'too few directories', backupLeftOut: 'read-only file system' }],
    ['backupDegraded', { backupLeftOut: 'read-only file system' }],
    ['watchersSlow', { slowWatchers: 1 }],
    ['notReady', { isReady: false, problems: ['group 1 is loading'] }],
    ['linkBroken', { peers: [{ id: '3', isConnected: false }] }],
  ]
  t.same(diagnose(facts(THREE)), [])
  for (const [code, change] of cases) {
    const found = diagnose(facts([member('1', WELL), member('2', { ...WELL, ...change }), member('3', WELL)]))
    t.match(found, [{ code, member: 'n2', text: /^[A-Z].*\.$/ }], code)
    t.equal(found.length, 1)
  }
})

t.test('the advice for a full quota is to compact after deleting, with a revision', async t => {
  const next = /^Delete keys .* and compact \(kvorum compact <revision>\)/
  t.match(diagnose(facts([member('1', { ...WELL, dataBytes: 1.9e9 })])), [{ code: 'quotaLow', next }])
  t.match(diagnose(facts(THREE, { alarms: [{ member: '2', alarm: 'NOSPACE' }] })), [
    { code: 'quotaFull', next },
  ])
})

t.test('the doctor tells once of a quota that is nearly full', async t => {
  const use = (quota: string, used: number) => ({ quota, unit: 'keys', limit: 100, used }) as const
  const members = [
    [use('prefix:a', 90), use('prefix:b', 10)],
    [use('prefix:a', 92), use('user:c', 80)],
  ].map((quotas, at) => member(String(at), { ...WELL, quotas }))
  t.match(diagnose(facts(members)), [
    { code: 'keyQuotaLow', member: '', text: /^The quota prefix:a has used 92 % of its keys/ },
    { code: 'keyQuotaLow', member: '', text: /^The quota user:c has used 80 %/ },
  ])
  t.equal(diagnose(facts(members)).length, 2)
})

t.test('the doctor names shards that one zone can stop, where there are zones enough', async t => {
  const inZones = (letters: string): MemberOverview[] =>
    letters
      .split('')
      .map((zone, at) => ({ ...member(String(at + 1), WELL), ...(zone === '-' ? {} : { zone }) }))
  const on = (id: number, ...replicas: number[]): ShardOverview => ({
    id,
    from: '',
    to: null,
    leader: '1',
    replicas: replicas.map(String),
    dataBytes: 0,
    operation: 'none',
  })
  const found = (letters: string, ...shards: ShardOverview[]) => diagnose(facts(inZones(letters), { shards }))
  t.match(found('aAbc', on(1, 1, 3, 4), on(2, 1, 2, 3)), [
    {
      code: 'shardInOneZone',
      text: /^Without zone [aA], shard 2 cannot be written/,
      next: /is moved automatically/,
    },
  ])
  t.match(found('aabc', ...[1, 2, 3, 4].map(id => on(id, 1, 2, 3))), [
    { text: /4 shards \(1, 2, 3 and more\)/ },
  ])
  t.match(found('aaabc', on(1, 1, 2, 3, 4, 5)), [{ next: /^Add members in the other zones/ }])
  t.same(found('aabb', on(1, 1, 2, 3)), [], 'of two zones one always has a majority')
  t.same(found('aab-', on(1, 1, 3, 4)), [])
  t.same(found('----', on(1, 1, 2, 3)), [])
  t.same(found('aabc', on(1, 1, 2)), [], 'two replicas need each other wherever they are')
})

t.test('the doctor knows the whole cluster, and names the worst first', async t => {
  const [first, second] = THREE as [MemberOverview, MemberOverview]
  t.match(diagnose(facts([first, second, member('3', null)])), [
    { code: 'memberSilent', severity: 'critical', text: /survives the loss of no other member/ },
  ])
  t.match(diagnose(facts([first, member('2', null), member('3', null)])), [
    { text: /nothing can be written/, next: /kvorum recover/ },
    {},
  ])
  const split = { kind: 'split', group: 4, at: new Uint8Array(1), reason: 'requestsMany' }
  const found = diagnose(
    facts([member('1', { ...WELL, dataBytes: WELL.quotaBytes }), ...THREE.slice(1)], {
      elections: 9,
      alarms: [{ member: '2', alarm: 'NOSPACE' }],
      plan: { replicas: 0, automatic: false, steps: [split as never] },
    }),
  )
  t.same(
    found.map(({ code }) => code),
    ['quotaFull', 'leaderChanges', 'shardHot'],
  )
})

t.test('the doctor counts the losses that the weakest shard survives', async t => {
  const members = ['1', '2', '3', '4'].map(id => member(id, WELL)).concat(member('5', null))
  const found = (...placed: string[]) => {
    const shards = placed.map((ids, at) => ({ id: at + 1, replicas: ids.split('') }) as never)
    return diagnose(facts(members, { shards }))
  }
  t.match(found('12345'), [{ severity: 'warning', text: /survives the loss of 1 more/ }])
  t.match(found('123', '345'), [{ severity: 'critical', text: /survives the loss of no other member/ }])
  t.match(found('1', '5'), [{ severity: 'critical', text: /shard 2 cannot be written/ }])
})

t.test('a member that was added and never started does not count towards a majority', async t => {
  const members = [...THREE.slice(0, 2), member('3', null), { ...member('4', null), name: '' }]
  const shards = [{ id: 1, replicas: '1234'.split('') } as never]
  t.match(diagnose(facts(members, { shards, metaVoters: '123'.split('') })), [
    {
      member: 'n3',
      severity: 'critical',
      text: /survives the loss of no other member/,
      next: /member replace n3/,
    },
    { member: '4', severity: 'warning', text: /has not started yet/, next: /member remove 4$/ },
  ])
  t.match(
    diagnose(facts(members, { shards, metaVoters: '1234'.split('') })),
    [{ text: /nothing can be written/ }],
    'unless it votes',
  )
})

t.test('a learner that is down does not put the majority at risk', async t => {
  t.match(diagnose(facts([member('1', WELL), { ...member('2', null), isLearner: true }])), [
    { member: 'n2', severity: 'warning', text: /It is a learner/, next: /member remove 2$/ },
  ])
})

t.test('with more than five members, the doctor counts those that vote in the meta group', async t => {
  const found = (down: string) => {
    const members = '1234567'.split('').map(id => member(id, down.includes(id) ? null : WELL))
    return diagnose(facts(members, { metaVoters: '12345'.split('') }))[0]
  }
  t.match(found('45'), { severity: 'critical', text: /survives the loss of no other member/ })
  t.match(found('345'), { severity: 'critical', text: /nothing can be written/ })
  t.match(found('567'), { severity: 'warning', text: /survives the loss of 1 more/ })
})

t.test('while a shard moves, the doctor counts its old replicas too', async t => {
  const found = (down: string, report: MemberReport) => {
    const members = '12345'.split('').map(id => member(id, down.includes(id) ? null : report))
    const shards = [{ id: 1, replicas: '135'.split('') } as never]
    return diagnose(facts(members, { shards, movingFrom: new Map([[1, '134'.split('')]]) }))[0]
  }
  t.match(found('35', WELL), { text: /survives the loss of no other member/, next: /member replace/ })
  t.match(found('34', { ...WELL, replicas: [] }), { text: /shard 1 cannot be written/ })
})

t.test('the doctor finds shards with too few replicas, if there are members for more', async t => {
  const found = (members: readonly MemberOverview[], replicas: number, leader = '1') =>
    diagnose(
      facts(members, {
        shards: [{ id: 1, leader, replicas: ['1', '2'] } as never],
        plan: { replicas, automatic: true, steps: [] },
      }),
    )
  t.match(found(THREE, 3), [{ code: 'replicasMissing', text: 'There are fewer than 3 replicas of shard 1.' }])
  t.same(found(THREE, 0), [])
  t.same(found(THREE, 3, ''), [])
  t.same(found(THREE.slice(0, 2), 3), [])
})

t.test('a replica that is being rebuilt is missing until it has the data', async t => {
  const found = (from: string) =>
    diagnose(
      facts([...THREE, member('4', WELL)], {
        shards: [{ id: 1, leader: '1', replicas: '124'.split('') } as never],
        plan: { replicas: 3, automatic: true, steps: [] },
        movingFrom: new Map([[1, from.split('')]]),
      }),
    ).map(({ code }) => code)
  t.strictSame(found('129'), ['replicasMissing'], 'the third was on a member that has been removed')
  t.strictSame(found('12'), ['replicasMissing'], 'there were only two')
  t.strictSame(found('123'), [], 'an ordinary move')
})

t.test('the doctor finds a shard whose majority was on members that have been removed', async t => {
  const found = (from: string, leader: string) =>
    diagnose(
      facts(THREE, {
        shards: [{ id: 1, leader, replicas: '123'.split('') } as never],
        movingFrom: new Map([[1, from.split('')]]),
      }),
    )
  t.match(found('145', ''), [{ code: 'majorityRemoved', severity: 'critical', next: /kvorum recover/ }])
  t.same(found('145', '1'), [])
  t.same(found('125', ''), [])
})

t.test('a member with one shard that has no leader is called not ready, as it serves the others', async t => {
  const report = { ...WELL, isReady: false, problems: ['group 4 has no leader'] }
  t.match(diagnose(facts([member('1', report)])), [{ text: 'It is not ready: group 4 has no leader.' }])
})

t.test('members of an older release count towards the majority', async t => {
  const older = { ...member('2', null), isOlder: true } as const
  t.match(diagnose(facts([member('1', WELL), older, member('3', null)])), [
    { member: 'n3', text: /survives the loss of no other member/ },
  ])
})

t.test('a member that only the asked one cannot reach is behind a broken link, not down', async t => {
  const seeing = (id: string, isConnected: boolean): MemberOverview =>
    member(id, { ...WELL, peers: [{ id: '3', isConnected }] })
  const found = (first: boolean, second: boolean): string[] =>
    diagnose(facts([seeing('1', first), seeing('2', second), member('3', null)])).map(
      finding => `${finding.code} ${finding.member}`,
    )
  t.same(found(false, true), ['linkBroken n1'])
  t.same(found(false, false), ['memberSilent n3'])
  t.same(found(true, true), ['memberSilent n3'], 'it is connected, but does not answer')
})

t.test('events are kept after a line that was cut short, and after the file was deleted', async t => {
  const folder = t.testdir()
  const textsAfter = async (found: string, interfere?: (path: string) => void): Promise<string[]> => {
    const [first, second] = [new EventLog(), new EventLog()]
    writeFileSync(join(folder, 'events.jsonl'), found)
    await first.keepIn(folder)
    interfere?.(join(folder, 'events.jsonl'))
    first.add('warn', 'new', {})
    await first.close()
    await second.keepIn(folder)
    return second.latest(10).map(({ text }) => text)
  }
  t.strictSame(await textsAfter('{"number":1,"te'), ['new'])
  t.strictSame(await textsAfter(`${'x'.repeat(600 * 1024)}\n`, rmSync), ['new'])
})

t.test('the report marks a shard that cannot finish its move, for lack of its old replicas', async t => {
  const isMarked = (from: string, leader = '') =>
    markedShards(
      facts([...THREE, member('4', null)], {
        shards: [{ id: 7, leader, replicas: ['1'] } as never],
        movingFrom: new Map([[7, from.split('')]]),
      }),
    )[0]!.isWithoutMajority === true
  t.strictSame(
    [isMarked('156'), isMarked('145'), isMarked('125'), isMarked('156', '1')],
    [true, true, false, false],
  )
})

t.test('before the first start of a cluster, the doctor says which member it waits for', async t => {
  const waiting = { ...WELL, isReady: false, problems: ['not yet accepted by the other members'] }
  for (const second of [waiting, null]) {
    const members = [member('1', waiting), member('2', second), member('3', null)].map(each => ({
      ...each,
      name: '',
    }))
    const found = diagnose(facts(members, { metaVoters: '123'.split('') })).find(
      ({ member }) => member === '3',
    )!
    t.match(found, {
      code: 'memberSilent',
      severity: 'critical',
      text: /http:\/\/3:2380.*first start/,
      next: /^Start it\./,
    })
    t.notMatch(`${found.text} ${found.next}`, /survives|replace|recover/)
  }
})

t.test('the doctor allows for a silent member that runs, but cannot connect', async t => {
  for (const last of [
    member('3', null),
    { ...member('3', null), isLearner: true },
    { ...member('3', null), name: '' },
  ])
    t.match(diagnose(facts([...THREE.slice(0, 2), last])), [{ next: /if it is running, check its log/ }])
})

t.test(
  'the doctor advises one replacement at a time, and knows a member without a name by its id',
  async t => {
    const members = [...THREE.slice(0, 2), { ...member('3', WELL), name: '' }]
    const found = (alarm: 'CORRUPT' | 'NOSPACE', ...ids: string[]) =>
      diagnose(facts(members, { alarms: ids.map(id => ({ member: id, alarm })) }))
    t.match(found('CORRUPT', '1', '2'), [
      { text: /data of n1, n2 differs/, next: /one at a time.*member replace n1$/ },
    ])
    t.match(found('CORRUPT', '3'), [{ next: /member replace 3$/ }])
    t.match(found('NOSPACE', '3'), [{ text: 'Writes are refused: 3 reached the quota.' }])
  },
)

t.test('the doctor says how long a certificate lasts', async t => {
  const textAt = (certificatesEnd: string) =>
    diagnose(facts([member('1', { ...WELL, certificatesEnd })]))[0]!.text
  t.match(textAt('2026-01-01T05:00:00Z'), 'expires in less than a day.')
  t.match(textAt('2026-01-02T05:00:00Z'), 'expires in 1 day.')
  t.match(textAt('2026-01-03T05:00:00Z'), 'expires in 2 days.')
})
