import t from 'tap'
import { BuiltCopy } from '#src/mutants/builtCopy.js'
import { isKilledByTest } from '#src/mutants/directedTest.js'
import { hunt } from '#src/mutants/hunt.js'
import { MUTANTS } from '#src/mutants/mutantList.js'
import { SHARD_MUTANTS } from '#src/mutants/shardMutants.js'

/** Found within a second or two of virtual time. `npm run mutants` hunts all. */
const QUICK = ['M19', 'M25', 'M41', 'M57']

const ALL = [...MUTANTS, ...SHARD_MUTANTS]
const copy = new BuiltCopy()
t.teardown(() => copy.remove())

t.test('each mutant can still be put into the code', async t => {
  for (const mutant of ALL)
    t.equal(
      copy.with(mutant, () => 'there'),
      'there',
      mutant.id,
    )
})

t.test('the simulator finds them', async t => {
  for (const mutant of ALL.filter(({ id }) => QUICK.includes(id))) {
    const { seedsToKill, verdict } = hunt(copy, mutant, mutant.seeds.length)
    t.not(seedsToKill, null, `${mutant.id}: ${verdict}`)
  }
})

t.test('a test kills a mutant only if it fails because of it', async t => {
  const mutant = ALL.find(({ id }) => id === 'M45')!
  t.ok(isKilledByTest(copy, mutant))
  t.notOk(isKilledByTest(copy, { ...mutant, replacement: mutant.text }))
  t.notOk(isKilledByTest(copy, { ...mutant, test: 'missing.test.js' }))
})

t.test('a mutant whose text has gone is noticed', async t => {
  const gone = { ...MUTANTS[0]!, text: 'what nobody ever wrote' }
  t.throws(() => hunt(copy, gone, 1), /0 times, not once/)
})

t.test('a known seed that also fails without the mutant does not count', async t => {
  const [broken, other] = ['M19', 'M45'].map(id => ALL.find(mutant => mutant.id === id)!)
  const harmless = {
    ...broken!,
    file: other!.file,
    text: other!.text,
    replacement: other!.text,
    also: [broken!],
  }
  t.equal(hunt(copy, harmless, harmless.seeds.length).seedsToKill, null)
})
