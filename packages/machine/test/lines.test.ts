import assert from 'node:assert/strict'
import t from 'tap'
import { encodeReply, encodeShardCommand, groupId, LIMITS, plainPut, utf8, type RangeOp } from '@kvorum/model'
import {
  applyAbsorb,
  applySplit,
  createOverlay,
  createReader,
  overlaySnapshot,
  putAtOnce,
  readRange,
  runStep,
} from '@kvorum/machine'
import { createRandom, type Random } from './random.js'
import { parseCommand, showOp, showOutcome } from './script.js'
import { applyNext, createShard, execute, flush, type Shard } from './shard.js'

const HOLDER = 'get l m by=create asc limit=1'

const shardWith = (lineKeysMin: number, responseBytesMax?: number): Shard => ({
  ...createShard(responseBytesMax),
  overlay: createOverlay(LIMITS.rowCacheBytes, lineKeysMin),
})

const opOf = (text: string): RangeOp => (parseCommand(text) as unknown as { op: RangeOp }).op
const run = (shard: Shard, text: string): string => showOutcome(execute(shard, parseCommand(text)))

interface Read {
  readonly text: string
  readonly bytes: Uint8Array | null
  readonly scans: number
}

/** Takes its view now, and reads when it is called. `meanwhile` runs at every fetch. */
function prepareRead({ machine, overlay, store }: Shard, text: string): (meanwhile?: () => void) => Read {
  const reader = createReader(machine, overlaySnapshot(overlay))
  const pinned = store.copy()
  return meanwhile => {
    let scans = 0
    const result = runStep(readRange(reader, opOf(text)), need => {
      meanwhile?.()
      scans += need.scans.filter(({ rowsMax }) => rowsMax > 1).length
      return pinned.answer(need)
    })
    if (!result.ok) return { text: result.error.code, bytes: null, scans }
    const { reply } = result.value
    return { text: showOp(reply), bytes: encodeReply({ kind: 'op', op: reply }), scans }
  }
}

const read = (shard: Shard, text = HOLDER): Read => prepareRead(shard, text)()

function index(shard: Shard, text = HOLDER): void {
  read(shard, text)
  read(shard, text)
  assert.equal(read(shard, text).scans, 0)
}

function lineOf(keys: number): Shard {
  const shard = createShard()
  for (let at = 0; at < keys; at++) run(shard, `put l${at} v`)
  index(shard)
  return shard
}

function randomRead(random: Random, newest: number): string {
  const by = random.pick(['create', 'mod'])
  const maybe = (name: string): string =>
    random.chance(0.25) ? `${name}=${Math.max(1, newest - random.below(random.pick([5, 60, 400])))}` : ''
  const filter = random.chance(0.95) ? by : 'mod'
  return `get ${random.pick(['l m', 'l1 l2', 'a *'])} by=${by} ${random.pick(['asc', 'desc', 'asc', 'desc', ''])} limit=${random.pick([1, 1, 2, 5, 50])}
    ${random.pick(['keys', ''])} ${maybe('rev')} ${maybe(`min${filter}`)} ${maybe(`max${filter}`)}`
}

function randomWrite(random: Random, newest: number): string {
  const key = (): string => `${random.pick(['l', 'l', 'l', 'lé', 'k', 'm'])}${random.below(25)}`
  const put = (): string =>
    `put ${key()} ${'v'.repeat(random.chance(0.02) ? 400 : 1)} ${random.chance(0.1) ? 'lease=7' : ''}`
  const del = (): string => (random.chance(0.03) ? 'del l1 l2' : `del ${key()}`)
  const any = (): string => random.pick([put, put, put, del, () => randomRead(random, newest)])()
  if (random.chance(0.03))
    return random.pick(['grant 7 60', 'grant 7 60', 'revoke 7', `compact ${Math.max(1, newest - 200)}`])
  if (random.chance(0.5)) return random.pick([put, del])()
  return `if then ${any()} ; ${any()} ; ${any()} ; ${randomRead(random, newest)} else end`
}

/** Puts take the short way if they can, as in a node. */
function write(shard: Shard, text: string): string {
  const data = encodeShardCommand(parseCommand(text))
  const at = { index: shard.log.push(data), term: 1 }
  const put = plainPut(data)
  if (put === null || putAtOnce(shard.machine, shard.overlay, at, put, false) === null)
    return showOutcome(applyNext(shard))
  return `${shard.machine.revision} put`
}

/** Returns how many reads did without a walk. */
function compareReplicas(seed: number): number {
  const random = createRandom(seed)
  const responseBytesMax = random.pick([undefined, 450, 900])
  const [indexed, plain] = [shardWith(2, responseBytesMax), shardWith(Infinity, responseBytesMax)]
  const writeBoth = (): void => {
    const text = randomWrite(random, plain.machine.revision)
    assert.equal(write(indexed, text), write(plain, text), `seed ${seed}: ${text}`)
    if (random.chance(0.02)) flush(indexed)
  }
  const waiting: (() => void)[] = []
  let saved = 0
  for (let step = 0; step < 400; step++) {
    writeBoth()
    const text = randomRead(random, plain.machine.revision)
    const [wanted, later] = [read(plain, text), prepareRead(indexed, text)]
    waiting.push(() => {
      const found = later(writeBoth)
      assert.deepEqual([found.text, found.bytes], [wanted.text, wanted.bytes], `seed ${seed}: ${text}`)
      if (found.scans === 0 && wanted.scans > 0) saved++
    })
    while (waiting.length > 0 && random.chance(0.5)) waiting.pop()!()
  }
  assert.equal(indexed.machine.digest, plain.machine.digest)
  return saved
}

t.test('a replica with lines answers and refuses exactly like one without', async t => {
  let saved = 0
  for (let seed = 1; seed <= 10; seed++) saved += compareReplicas(seed)
  t.ok(saved > 500, `${saved} reads used a line`)
})

t.test('joining a long line fetches nothing but the new key', async t => {
  const shard = lineOf(1_000)
  let fetches = 0
  shard.atFetch = () => fetches++
  t.match(run(shard, `if then put lx v ; ${HOLDER} else end`), 'l0=v[2 2 1]')
  t.equal(fetches, 1)
})

t.test('revisions that are applied out of order', async t => {
  const shard = lineOf(20)
  const putAt = (key: string, stamp: number): void => {
    shard.log.push(
      encodeShardCommand(parseCommand(`put ${key} v`), { authRevision: null, session: null, stamp }),
    )
    applyNext(shard)
  }
  const newest = 'get l m by=create desc limit=2'
  putAt('lz', 50)
  const before = prepareRead(shard, newest)
  putAt('ly', 40)
  t.match(before(), { text: /lz=.*l19=/, scans: 0 })
  t.match(read(shard, newest), { text: /lz=.*ly=/, scans: 0 })
  t.match(read(shard, `${newest} rev=45`), { text: /ly=.*l19=/, scans: 0 })
})

t.test('a long command reports no events, so the line is dropped', async t => {
  const shard = lineOf(2_000)
  t.equal(execute(shard, parseCommand('del l1 l2')).events, null)
  t.match(read(shard).text, '889')
})

t.test('keys that were in another shard for a while', async t => {
  const shard = lineOf(20)
  const next = (): { index: number; term: number } => ({ index: shard.log.push(utf8('')), term: 1 })
  const { right } = applySplit(
    shard.machine,
    shard.overlay,
    next(),
    { at: utf8('l5'), right: groupId(2), epoch: 2 },
    { mayNot: null, left: utf8(''), right: utf8('') },
  )
  run({ ...shard, machine: right!, log: [utf8('')] }, 'put lx v')
  applyAbsorb(shard.machine, shard.overlay, next(), right!, 3)
  t.match(read(shard, 'get l m by=create desc limit=1').text, 'lx=')
})

t.test('a line that is written but not read is dropped', async t => {
  const shard = lineOf(20)
  for (let at = 0; at < 300; at++) run(shard, 'put l0 v')
  t.equal(shard.overlay.lines.bytes, 0)
})

t.test('a load that is cancelled is tried again', async t => {
  const shard = shardWith(1)
  run(shard, 'put l0 v')
  read(shard)
  readRange(createReader(shard.machine, overlaySnapshot(shard.overlay)), opOf(HOLDER)).next()
  const scans = Array.from({ length: 20 }, () => read(shard).scans)
  t.same([scans[0], scans.at(-1)], [1, 0])
})

t.test('the lines that were read last are kept, within their budget', async t => {
  const ending = (at: number): string => `get l m${at} by=mod asc limit=1`
  const many = lineOf(20)
  for (let at = 0; at < LIMITS.linesMax; at++) index(many, ending(at))
  t.same([read(many, ending(0)).scans, read(many).scans], [0, 1])
  const large = createShard()
  for (let at = 0; at < 20; at++) run(large, `put l${at}${'x'.repeat(250_000)} v`)
  for (let at = 0; at < 8; at++) index(large, ending(at))
  t.ok(large.overlay.lines.bytes <= LIMITS.linesBytesMax)
})

t.test('ranges that are read once, or have huge bounds, push out no line', async t => {
  const shard = lineOf(20)
  for (let at = 0; at < 2 * LIMITS.linesMax; at++) read(shard, `get l m${at} by=mod asc limit=1`)
  t.equal(read(shard).scans, 0)
  const huge = `get l ${'m'.repeat(10_000)} by=mod asc limit=1`
  t.same(
    [1, 2, 3].map(() => read(shard, huge).scans),
    [1, 1, 1],
  )
})

t.test('a line recovers from a large value', async t => {
  const shard = lineOf(20)
  run(shard, `put l0 ${'v'.repeat(20_000)}`)
  run(shard, 'del l0')
  t.same(
    [1, 2, 3, 4].map(() => read(shard, 'get l m by=create asc limit=64').scans),
    [1, 1, 1, 0],
  )
})

t.test('many deleted keys are read in one walk, not one by one', async t => {
  const shard = lineOf(100)
  run(shard, 'del l m')
  let fetches = 0
  prepareRead(shard, 'get l m by=create asc limit=100 rev=101')(() => fetches++)
  t.ok(fetches < 5, `${fetches} fetches`)
})

t.test('a line grows to thousands, empties in any order, and fills again', async t => {
  const random = createRandom(1)
  const shard = lineOf(20)
  const line = Array.from({ length: 20 }, (_, at) => ({ key: `l${at}`, create: at + 2 }))
  let scans = 0
  for (let step = 0; step < 3_100; step++) {
    const key = `l-${step}`
    if (step >= 1_500 && step < 3_020) run(shard, `del ${line.splice(random.below(line.length), 1)[0]!.key}`)
    else line.push({ key, create: execute(shard, parseCommand(`put ${key} v`)).revision })
    const bound = 1 + random.below(shard.machine.revision)
    for (const [options, wanted] of [
      [`asc mincreate=${bound}`, line.filter(({ create }) => create >= bound)],
      [`desc maxcreate=${bound}`, line.filter(({ create }) => create <= bound).reverse()],
    ] as const) {
      const found = read(shard, `get l m by=create limit=3 ${options}`)
      assert.deepEqual(
        found.text.match(/l-?\d+/g) ?? [],
        wanted.slice(0, 3).map(place => place.key),
      )
      scans += found.scans
    }
  }
  t.equal(scans, 0)
})
