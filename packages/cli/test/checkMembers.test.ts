import t from 'tap'
import { judgeHashes, type MemberHash } from '#src/check/members.js'

/** A number is a hash, a text is why there is none. */
const judged = (...answers: (number | string)[]): string =>
  judgeHashes(
    answers.map((answer, at): MemberHash => {
      const member = { name: `n${at + 1}`, endpoint: '', tookMs: 0 }
      return typeof answer === 'string'
        ? { ...member, ok: false, reason: answer }
        : { ...member, ok: true, value: { hash: answer, compact_revision: 1 } }
    }),
  ).join('\n')

t.test('what the hashes of the members mean', async t => {
  t.equal(judged(7, 7, 7), '')
  t.match(judged(8, 7, 7), /^n1 has different data from the majority.*member replace n1$/)
  t.equal(judged(7, 7, 'timeout'), 'n3 could not be checked: timeout')
  t.match(judged(7, 8, 'timeout'), /no majority agrees: n1 against n2\.$/)
  t.match(judged(7, 8, 'required revision has been compacted'), /Run it again\.$/)
})
