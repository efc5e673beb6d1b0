import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import {
  Folder,
  revisionAt,
  takePiece,
  timesAround,
  type Fetch,
  type Piece,
  type RevisionTime,
} from '@kvorum/backup'
import { encodePiece, noteNameOf } from '#src/piece.js'

const pieceOf = (number: number, facts: Partial<Piece>): Piece => ({
  ...{ number, kind: 'full', cluster: 'c1', since: 0, revision: 1, takenAt: 1 },
  ...{ bytes: 0, sha256: '', encrypted: false, fingerprint: '', times: [] },
  ...facts,
})

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

function heapBytes(): number {
  collectGarbage()
  return process.memoryUsage().heapUsed
}

t.test('adding a file does not keep the times of all earlier ones in memory', async t => {
  const place = new Folder(t.testdir())
  const times = Array.from({ length: 10_000 }, (_, at) => ({ revision: at + 1, time: 1.8e12 + at }))
  for (let number = 1; number <= 15; number++)
    await place.writeNote(noteNameOf({ number }), encodePiece(pieceOf(number, { times })))
  const before = heapBytes()
  let grown = Infinity
  const fetch: Fetch = async () => {
    grown = heapBytes() - before
    return 'compacted'
  }
  await t.rejects(
    takePiece({ place, fetch, full: true, disguise: null, now: () => 2, warn: () => {} }),
    /compacted/,
  )
  t.ok(grown < 3e6, `${grown} bytes more`)
})

function answerAt(pieces: readonly Piece[], time: number): number | string {
  try {
    return revisionAt(pieces, time)
  } catch (error) {
    return (error as Error).message
  }
}

t.test('the times around a moment give the same revision as all of them, even with wrong clocks', async t => {
  let seed = 1
  const below = (limit: number): number => (seed = (seed * 48_271) % 2_147_483_647) % limit
  const timesFrom = (first: number): RevisionTime[] =>
    Array.from({ length: 11 }, (_, at) => ({ revision: first + at, time: first + at + below(8) })).filter(
      () => below(3) > 0,
    )
  const differing: number[] = []
  for (let round = 0; round < 40; round++) {
    const all = [0, 10, 20, 30].map((since, at) => {
      const kind = at === 0 || below(3) === 0 ? 'full' : 'changes'
      const takenAt = since + 5 + below(15)
      return pieceOf(at + 1, { kind, since, revision: since + 10, takenAt, times: timesFrom(since) })
    })
    for (let time = 0; time < 50; time++) {
      const few = all.map(piece => ({ ...piece, times: timesAround(time)(piece.times) }))
      if (answerAt(few, time) !== answerAt(all, time)) differing.push(round)
    }
  }
  t.strictSame(differing, [])
})
