import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { allocationRate, readHeap } from '#src/garbage/heapReading.js'
import { cpuSecondsIn, residentBytes, residentBytesIn } from '#src/processes.js'
import { byRole } from '#src/roles.js'

t.test('CPU time is found behind a command that holds anything', async t => {
  const fields =
    'S 1 10 10 0 -1 4194560 5000 0 3 0 1234 66 7 8 20 0 11 0 99 1000000 2000 18446744073709551615'
  t.equal(cpuSecondsIn(`10 (node) ${fields}`), 13)
  t.equal(cpuSecondsIn(`10 (a) b (c ) ${fields}\n`), 13)
})

t.test('the resident set, and none of a process that has ended', async t => {
  t.equal(residentBytesIn('Name:\tetcd\nVmHWM:\t  400 kB\nVmRSS:\t  300 kB\nThreads:\t9\n'), 300 * 1024)
  t.equal(residentBytesIn('Name:\tetcd\nState:\tZ (zombie)\n'), 0)
  t.equal(residentBytes(2 ** 30), 0)
})

t.test('figures by role', async t => {
  t.strictSame(byRole([1, 6, 3], 1), { leader: 6, follower: 2 })
  t.strictSame(byRole([5], 0), { leader: 5, follower: NaN }, 'a single node has no followers')
})

t.test('what was allocated is what the heap has grown by and what collections took', async t => {
  const reading = {
    begun: { at: 500, usedBytes: 1_000 },
    ended: { at: 2_500, usedBytes: 1_400 },
    collections: [
      { before: 2_000, after: 1_100 },
      { before: 3_100, after: 1_200 },
    ],
  }
  t.equal(allocationRate(readHeap(reading)), (400 + 900 + 1_900) / 2)
  t.equal(allocationRate({ ...reading, collections: [] }), 200)
  for (const answer of [null, 'no', {}, { ...reading, collections: null }, { ...reading, collections: [{}] }])
    t.throws(() => readHeap(answer), /did not tell its collections/)
})

/** Allocates as many small objects as it is told to, which become garbage. The channel keeps it running. */
const ALLOCATING = `
  process.channel.ref()
  process.channel.ref()
  let last = null
  process.on('message', count => {
    if (typeof count !== 'number') return
    for (let i = 0; i < count; i++) last = { a: i, b: last === null ? 0 : last.a }
    process.send('done')
  })
  process.send('listening')`

t.test('a process that loads the file tells what it allocates', async t => {
  const preload = fileURLToPath(import.meta.resolve('#src/garbage/preload.cjs'))
  const child = spawn(process.execPath, ['--require', preload, '-e', ALLOCATING], {
    env: {},
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  t.teardown(() => child.kill('SIGKILL'))
  // Until then only the preloaded file hears messages.
  await once(child, 'message')
  await ask(child, 'begin')
  await ask(child, 2_000_000)
  const reading = readHeap(await ask(child, 'end'))
  const bytes = (allocationRate(reading) * (reading.ended.at - reading.begun.at)) / 1_000
  t.ok(reading.collections.length > 0)
  t.ok(bytes > 2_000_000 * 16 && bytes < 2_000_000 * 80, `${bytes} bytes`)
})

async function ask(child: ChildProcess, question: string | number): Promise<unknown> {
  const answered = once(child, 'message') as Promise<unknown[]>
  child.send(question)
  return (await answered)[0]
}
