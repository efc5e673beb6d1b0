import { equal } from 'node:assert/strict'
import { groupId, leaseId, ok, refuse, sessionId } from '@kvorum/model'
import fc from 'fast-check'
import t from 'tap'
import { createMachine } from '#src/state/machine.js'
import { replyCrc, replyRow } from '#src/state/sessionRows.js'
import { addSession } from '#src/state/sessions.js'
import { checksum } from './shard.js'

// The digest is made of these checksums, so members of all releases must agree on them.
t.test('the checksum of an answer is that of its row', async t => {
  const answers = fc.record({
    group: fc.integer({ min: 1, max: 2 ** 32 - 2 }),
    id: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
    sequence: fc.maxSafeNat(),
    revision: fc.maxSafeNat(),
    value: fc.option(fc.uint8Array({ maxLength: 130, size: 'max' })),
  })
  const agree = fc.property(answers, ({ group, id, sequence, revision, value }) => {
    const machine = createMachine({ group: groupId(group), checksum })
    const session = addSession(machine.sessions, sessionId(id), leaseId(1n))
    const reply = { revision, result: value === null ? refuse('malformed') : ok(value) }
    equal(replyCrc(machine, session, sequence, reply), replyRow(machine, session, sequence, reply).crc)
  })
  t.doesNotThrow(() => fc.assert(agree, { seed: 1, numRuns: 1000 }))
})
