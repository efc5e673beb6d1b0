import { KvorumError } from '@kvorum/client'
import t from 'tap'
import { fetchFrom } from '#src/backup/fetch.js'
import { parseArguments } from '#src/arguments.js'
import { GLOBALS, type GlobalValues } from '#src/globals.js'
import type { Io } from '#src/io.js'
import { parseTime, timeOf } from '#src/past/moment.js'
import { run } from '#src/run.js'
import { pair, record } from './fakes.js'

/** As the clock here shows it. */
const here = (text: string): number => new Date(text).getTime()
const NOW = here('2026-03-10T14:30:00')

t.test('times as people write them', async t => {
  const same: Readonly<Record<string, number>> = {
    '2026-03-01 14:05': here('2026-03-01T14:05'),
    '2026-03-01T14:05:06': here('2026-03-01T14:05:06'),
    '2026-03-01t14:05:06,5z': Date.UTC(2026, 2, 1, 14, 5, 6, 500),
    ' 2026-03-01 14:05 UTC ': Date.UTC(2026, 2, 1, 14, 5),
    '2026-03-01 14:05 +0130': Date.UTC(2026, 2, 1, 12, 35),
    '2026-03-01T14:05:00-05:00': Date.UTC(2026, 2, 1, 19, 5),
    '2026-03-01': here('2026-03-01T00:00'),
    'Sun Mar  1 14:05:06 UTC 2026': Date.UTC(2026, 2, 1, 14, 5, 6),
    'Sun, 01 Mar 2026 14:05:06 GMT': Date.UTC(2026, 2, 1, 14, 5, 6),
    '14:05': here('2026-03-10T14:05'),
    '14:45:10': here('2026-03-09T14:45:10'),
    '9:00': here('2026-03-10T09:00'),
    '5pm': here('2026-03-09T17:00'),
    '12:15 AM': here('2026-03-10T00:15'),
    'yesterday 9:00': here('2026-03-09T09:00'),
    'Today at 15:00': here('2026-03-10T15:00'),
    '2026-03-01 9:05': here('2026-03-01T09:05'),
    '2026-03-01 14:05:00+01': Date.UTC(2026, 2, 1, 13, 5),
    '10 minutes ago': NOW - 600_000,
    '1 hour 30 mins ago': NOW - 5_400_000,
    now: NOW,
    '10m': NOW - 600_000,
    '1h30m ago': NOW - 5_400_000,
    '2 D': NOW - 172_800_000,
  }
  for (const [text, time] of Object.entries(same)) t.equal(timeOf(text)?.(NOW), time, text)
  t.equal(timeOf('14:05 UTC')?.(Date.UTC(2026, 2, 10, 14)), Date.UTC(2026, 2, 9, 14, 5))
  const wrong = [
    '',
    '13pm',
    '1 5m',
    '2 months ago',
    '25:00',
    '2026-02-30',
    '2026-13-01',
    '01/02/2026',
    '1772373900',
    'yesterday',
    '10',
  ]
  for (const text of wrong) t.equal(timeOf(text), null, text)
})

t.test('a day that its month does not have is refused', async t => {
  for (const text of ['31 Feb 2026 10:00', 'Feb 29 2026', '31-Apr-2026', 'Wed Jun 31 14:05:00 UTC 2026'])
    t.match(parseTime(text), { ok: false, reason: /does not have/ }, text)
  for (const text of ['29 Feb 2024', '31 Mar 2026 23:30 -0500', '28 Feb 2026 10:30:31.30 +05:30'])
    t.equal(timeOf(text)?.(NOW), Date.parse(text), text)
})

t.test('a time or zone that would be ignored is refused', async t => {
  for (const text of ['1 Mar 2026 1405', 'Mar 1 2026 14', 'noon Mar 1 2026'])
    t.match(parseTime(text), { ok: false, reason: /time of day/ }, text)
  t.match(parseTime('Mar 1 2026 14:05 (UTC)'), { ok: false, reason: /parentheses/ })
  for (const text of [
    '1-Mar-2026',
    '1 Mar 2026 GMT+0100',
    'Mar 1 2026 14:05 -0500 (EST)',
    'Mar 1 2026 14:05 GMT (UTC)',
  ])
    t.equal(timeOf(text)?.(NOW), Date.parse(text), text)
})

t.test('a date needs its year, and may be written as systemd does', async t => {
  t.match(parseTime('Jan 8 14:05 +0100'), { ok: false, reason: /must include the year/ })
  t.equal(timeOf('Sun 2026-03-01 14:05:00 UTC')?.(NOW), Date.UTC(2026, 2, 1, 14, 5))
})

t.test('a zone before the date is refused', async t => {
  for (const text of ['CET Jan 8 2026 14:05', 'Thu UTC Jan 8 2026 14:05'])
    t.match(parseTime(text), { ok: false, reason: /zone after the time/ }, text)
  t.equal(timeOf('THU JAN 8 2026 14:05 UTC')?.(NOW), Date.UTC(2026, 0, 8, 14, 5))
})

t.test('a zone name with several meanings is accepted only where it is clear', async t => {
  const { TZ } = process.env
  t.teardown(() => void (TZ === undefined ? delete process.env.TZ : (process.env.TZ = TZ)))
  for (const [local, zone, hour] of [
    ['Asia/Shanghai', 'CST', null],
    ['Asia/Manila', 'PST', null],
    ['America/Havana', 'CDT', null],
    ['UTC', 'cst', null],
    ['America/Chicago', 'CST', 20],
    ['America/Mexico_City', 'CST', 20],
    ['America/Los_Angeles', 'PST', 22],
    ['America/New_York', 'CDT', 19],
    ['UTC', 'EST', 19],
    ['UTC', '-0600 CST', 20],
    ['UTC', '+0800 CST', null],
    ['Asia/Shanghai', 'GMT+0800 (CST)', 6],
  ] as const) {
    process.env.TZ = local
    const text = `Sun Mar  1 14:05:00 ${zone} 2026`
    if (hour === null)
      t.match(parseTime(text), { ok: false, reason: /ambiguous.*offset/ }, `${zone} in ${local}`)
    else t.equal(timeOf(text)?.(NOW), Date.UTC(2026, 2, 1, hour, 5), `${zone} in ${local}`)
  }
  const { io, err } = record()
  await run(io, ['backup', 'restore', 'backups', '--at=1 Mar 2026 14:05 CST'])
  t.match(err(), /ambiguous/, 'also where a revision would do')
})

function globals(...argv: string[]): GlobalValues {
  const parsed = parseArguments(GLOBALS, argv)
  if (!parsed.ok) throw new Error(parsed.reason)
  return parsed.value.flags as GlobalValues
}

const blob = (text: string) => ({ blob: Buffer.from(text).toString('base64') })
const LOST = new KvorumError('ERR_KV_UNAVAILABLE', 'lost')

t.test('a file whose connection is lost is fetched to its end', async t => {
  const head = { file: 'f', bytes: '6', revision: '9', whole: true }
  const { io, calls, connects } = record({
    past: [[head, blob('ab'), LOST], [LOST], [{ ...head, offset: '2' }, blob('cd'), blob('ef')]],
  })
  const incoming = await fetchFrom(io, globals('--endpoints=a:1,b:2'))(0, null)
  if (incoming === 'compacted') throw new Error('it is there')
  t.match(incoming, { file: 'a:1 f', bytes: 6, revision: 9, whole: true })
  const parts: Uint8Array[] = []
  for await (const part of incoming.blobs) parts.push(part)
  t.equal(Buffer.concat(parts).toString(), 'abcdef')
  t.match(calls.at(-1), { request: { file: 'f', offset: 2 } })
  t.strictSame(
    connects.map(({ endpoints }) => endpoints),
    [['a:1'], ['a:1'], ['a:1']],
    'no other member has it',
  )
})

t.test('the next member is asked where one is behind the backup', async t => {
  const { io } = record({ past: [[{ revision: '4' }], [{ file: 'f', revision: '7' }]] })
  t.match(await fetchFrom(io, globals('--endpoints=a:1,b:2'))(5, null), { file: 'b:2 f' })
  const behind = record({ past: [[{ revision: '4' }]] })
  await t.rejects(
    fetchFrom(behind.io, globals('--endpoints=a:1'))(5, null),
    /is at revision 4, behind the backup/,
  )
  const compacted = record({ past: [[new KvorumError('ERR_KV_COMPACTED', 'gone')]] })
  t.equal(await fetchFrom(compacted.io, globals('--endpoints=a:1'))(5, null), 'compacted')
})

t.test('a member that is down does not hide why another one has refused a backup', async t => {
  const down = [new KvorumError('ERR_KV_NOT_CONNECTED', 'no server can be reached')]
  const fetched = (...past: (readonly object[])[]): Promise<unknown> =>
    fetchFrom(record({ past }).io, globals('--endpoints=a:1,b:2'))(5, null)
  await t.rejects(fetched([{ revision: '4' }], down), /a:1 is at revision 4, behind the backup/)
  await t.rejects(fetched([new KvorumError('ERR_KV_TIMEOUT', 'timed out')], down), /timed out/)
  await t.rejects(fetched(down, [{ revision: '4' }]), /b:2 is at revision 4/)
  await t.rejects(fetched(down, down), /no server can be reached/)
})

t.test('history waits for the newest version, although etcd 3.4 reports progress before it', async t => {
  const kv = pair('k', 'v')
  const { io, out } = record({
    answers: { 'etcdserverpb.KV/Range': { kvs: [kv] } },
    watch: [{ events: [] }, { events: [{ kv }] }],
  })
  t.equal(await run(io, ['history', 'k']), 0)
  t.equal(out(), '3  version 1  "v"\n')
})

t.test('a revert that fails halfway says what it has changed', async t => {
  const kvs = Array.from({ length: 150 }, (_, i) => pair(`k${1000 + i}`, 'v'))
  const written = { 'etcdserverpb.KV/Txn': { succeeded: true } }
  const { io, err } = record({ answers: written })
  const past = record({ answers: { 'etcdserverpb.KV/Range': { kvs, more: true } } })
  const connect: Io['connect'] = async options => {
    const [now, before] = [await io.connect(options), await past.io.connect(options)]
    return {
      ...now,
      call: async (name, request) => {
        const { revision, skip_count: isLaterPage } = request as { revision?: number; skip_count?: boolean }
        if (isLaterPage === true) throw new KvorumError('ERR_KV_COMPACTED', 'compacted')
        return (revision === 5 ? before : now).call(name, request)
      },
    }
  }
  t.equal(await run({ ...io, connect }, ['revert', '--prefix', 'k', '--to=5']), 1)
  t.equal(
    err(),
    'Error: compacted\nThe revert is incomplete: it stopped after setting 100 keys back to revision 5.',
  )
})

t.test('a revert that is denied a key with a lease says what that needs', async t => {
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'denied')
  const advice =
    'To give a key its old lease back, you also need write permission for all other keys of that lease.'
  for (const [lease, said] of [
    ['7', `Error: denied\n${advice}`],
    ['0', 'Error: denied'],
  ]) {
    const { io, err } = record({ answers: { 'etcdserverpb.KV/Txn': denied } })
    const past = record({ answers: { 'etcdserverpb.KV/Range': { kvs: [pair('k', 'v', { lease })] } } })
    const connect: Io['connect'] = async options => {
      const [now, before] = [await io.connect(options), await past.io.connect(options)]
      return {
        ...now,
        call: (name, request) =>
          ((request as { revision?: number }).revision === 5 ? before : now).call(name, request),
      }
    }
    t.equal(await run({ ...io, connect }, ['revert', 'k', '--to=5']), 1)
    t.equal(err(), said)
  }
})
