import t from 'tap'
import type { ClusterReport, Finding } from '@kvorum/model'
import { linkBetween, otherConsoles, roleOf, stateOf } from '#src/data/members.js'
import { noticesOf, verdictOf } from '#src/data/notices.js'
import { matchingShards, shardRowsOf } from '#src/data/shards.js'
import { reportOf, shardOf } from './reports.js'

const told = (report: ClusterReport): string[] =>
  noticesOf(report).map(({ level, member, text }) => `${level}: ${member} ${text}`)

t.test('a healthy cluster has nothing to tell', async t => {
  const report = reportOf()
  t.strictSame(noticesOf(report), [])
  t.strictSame(verdictOf(report, []), { level: 'ok', text: 'All 3 members serve' })
  t.strictSame(
    report.members.map(member => roleOf(member, report)),
    ['leader', 'follower', 'follower'],
  )
})

t.test('members: what is wrong with each', async t => {
  const report = reportOf({
    a: { slowness: 'its disk' },
    b: null,
    c: { isReady: false, problems: ['Late.'] },
  })
  const states = (isConnected: boolean): string[] =>
    report.members.map(member => stateOf(member, report, isConnected))
  t.strictSame(states(true), ['slow', 'silent', 'notReady'])
  t.strictSame(
    states(false),
    ['silent', 'unknown', 'unknown'],
    'without the member that tells, nothing is known',
  )
  t.match(verdictOf(report, []), { level: 'warn', text: '1 of 3 members serves' })
})

t.test('a member of an older release is not taken for a silent one', async t => {
  const report = reportOf({ b: null })
  const [a, b, c] = report.members
  const older = {
    ...b!,
    silence: 'it runs an older release, which does not report its status',
    isOlder: true as const,
  }
  const peers = ['1', '2', '3'].map(id => ({ id, isConnected: true }))
  const members = [
    { ...a!, report: { ...a!.report!, peers } },
    older,
    { ...c!, report: { ...c!.report!, peers } },
  ]
  t.equal(stateOf(older, report, true), 'unknown')
  t.equal(linkBetween(members[0]!, older), 'connected')
  const { text } = verdictOf({ ...report, members }, [])
  t.equal(text, '2 of 3 members serve, no status from 1 on an older release')
})

t.test('links: both ends count, and of a silent member the other one', async t => {
  const cut = {
    peers: [
      { id: '2', isConnected: false },
      { id: '3', isConnected: true },
    ],
  }
  const [a, b, c] = reportOf({ a: cut }).members
  t.equal(linkBetween(a!, b!), 'broken')
  t.equal(linkBetween(a!, c!), 'connected')
  const [, silent, other] = reportOf({ b: null }).members
  t.equal(linkBetween(silent!, other!), 'broken')
  const both = reportOf({ a: null, b: null }).members
  t.equal(linkBetween(both[0]!, both[1]!), 'unknown')
})

const finding = (code: string, severity: Finding['severity'], member: string): Finding => ({
  code,
  severity,
  member,
  text: `${code}.`,
  next: 'Do this',
})

t.test('what the members have found, the worst first, with the alarms that are behind it', async t => {
  const alarms = [
    { member: '2', alarm: 'NOSPACE' },
    { member: '3', alarm: 'NOSPACE' },
    { member: '3', alarm: 'CORRUPT' },
  ]
  const findings = [finding('slowDisk', 'warning', 'b'), finding('quotaFull', 'critical', '')]
  const report = { ...reportOf(), alarms, findings }
  t.strictSame(told(report), ['error:  quotaFull.', 'warn: b slowDisk.'])
  const notices = noticesOf(report)
  t.strictSame(
    notices.map(notice => notice.alarms),
    [alarms.slice(0, 2), []],
  )
  t.strictSame(verdictOf(report, notices), { level: 'error', text: 'All 3 members serve; 2 problems' })
})

t.test('shards: without a leader, and on their way', async t => {
  t.strictSame(told(reportOf({}, [shardOf(1, '')])), ['error:  There is no leader: writes wait.'])
  const shards = [
    shardOf(1, '1', { to: 'm', operation: 'split' }),
    shardOf(2, '', { from: 'm', to: 'q', operation: 'move' }),
    shardOf(3, '3', { from: { base64: '/w==' }, operation: 'move' }),
  ]
  t.strictSame(told(reportOf({}, shards)), [
    'error:  1 shard without a leader: writes wait.',
    'info:  Shard 1 is being split.',
    'info:  Shards 2 and 3 are being moved.',
  ])
  const replicas = [{ shard: 3, isLeader: false, lag: 12 }]
  const rows = shardRowsOf(reportOf({ c: { replicas } }, shards))
  t.match(rows, [
    { from: '', to: 'm', leader: 'a', lag: 0 },
    { from: 'm', to: 'q', leader: '', replicas: ['a', 'b', 'c'] },
    { from: '\\xff', to: null, leader: 'c', lag: 12 },
  ])
  const ids = (words: string): number[] => matchingShards(rows, words).map(({ id }) => id)
  t.strictSame(ids(''), [1, 2, 3])
  t.strictSame(ids('No leader'), [2])
  t.strictSame(ids('moved  C'), [3])
})

t.test('the way to other members: those first that answer, and only to pages', async t => {
  const report = reportOf({ b: null })
  t.strictSame(otherConsoles(report), [
    { name: 'c', url: 'http://c:1/console' },
    { name: 'b', url: 'http://b:1/console' },
  ])
  const [a, b, c] = report.members
  const odd = {
    ...report,
    members: [
      a!,
      { ...b!, clientUrls: ['javascript:alert(1)'] },
      { ...c!, clientUrls: ['unix://x', 'https://c:3/'] },
    ],
  }
  t.strictSame(otherConsoles(odd), [{ name: 'c', url: 'https://c:3/console' }])
})
