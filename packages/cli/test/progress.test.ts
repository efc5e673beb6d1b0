import t from 'tap'
import type { Io, Screen } from '#src/io.js'
import { progressText, startProgress } from '#src/progress.js'
import { run } from '#src/run.js'
import { pair, record } from './fakes.js'

t.test('amount, rate, share and time left, as far as they are known', async t => {
  t.equal(progressText('keys', { amount: 10 }, 0), '10 keys')
  t.equal(progressText('keys', { amount: 500 }, 2000), '500 keys, 250/s')
  t.equal(progressText('keys', { amount: 500, share: 0.25 }, 2000), '500 keys, 250/s, 25 %, 6 s left')
  t.equal(progressText('bytes', { amount: 12e6, share: 0.1 }, 60_000), '12 MB, 200 kB/s, 10 %, 9 min left')
  t.equal(
    progressText('bytes', { amount: 1000, share: 0.5 }, 100),
    '1.0 kB, 10 kB/s, 50 %',
    'too early to tell',
  )
})

/** A command at a terminal whose clock goes on by a second at each look. */
function atScreen(io: Io, hasOutput = false, columns = 30) {
  const drawn: string[] = []
  let clock = 0
  const screen: Screen = {
    size: () => ({ columns, rows: 24 }),
    hasColours: false,
    write: text => void drawn.push(text),
    onResize: () => () => undefined,
  }
  const own = { ...io, now: () => (clock += 1000), errorScreen: screen, screen: hasOutput ? screen : null }
  return { io: own, drawn }
}

t.test('one line that is written over, no wider than the terminal, and taken away', async t => {
  const { io, drawn } = atScreen(record().io)
  const progress = startProgress(io, 'keys')
  progress.tell({ amount: 123_456, share: 0.5 })
  progress.clear()
  progress.clear()
  t.strictSame(drawn, ['\r\x1b[K123456 keys, 123456/s, 50 %, ', '\r\x1b[K'])
})

t.test('a bar, if the window has room for it and the total is known', async t => {
  const { io, drawn } = atScreen(record().io, false, 80)
  const progress = startProgress(io, 'keys')
  for (const share of [0, 0.25, 1.01, undefined]) progress.tell({ amount: 6, share })
  t.strictSame(
    drawn.map(line => line.slice('\r\x1b[K'.length, line.indexOf('6 keys'))),
    ['[------------------------] ', '[######------------------] ', '[########################] ', ''],
  )
})

t.test('an export shows it on the standard error, unless its lines are shown there', async t => {
  const answers = { 'etcdserverpb.KV/Range': { kvs: [pair('k', 'v')], count: '1' } }
  const shown = async (hasOutput: boolean): Promise<string[]> => {
    const recorder = record({ answers })
    const { io, drawn } = atScreen(recorder.io, hasOutput)
    t.equal(await run(io, ['export']), 0)
    t.equal(recorder.out(), '{"key":"k","value":"v"}\n')
    t.equal(recorder.err(), 'Exported 1 key.')
    return drawn
  }
  t.match(await shown(false), [/1 keys, \S+, 100 %/, '\r\x1b[K'])
  t.strictSame(await shown(true), [])
})
