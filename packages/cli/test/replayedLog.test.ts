import t from 'tap'
import { logLines } from '#src/replayedLog.js'

const WHOLE = { entries: 0, unsure: 0, index: 5, term: 1, short: false, torn: false, members: 1 }

t.test('a log that ends in an incomplete write is reported', async t => {
  t.strictSame(logLines(WHOLE, false), [])
  t.match(logLines({ ...WHOLE, torn: true }, false), [/ends in an incomplete write/])
  t.match(logLines({ ...WHOLE, torn: true }, false), [/stopped cleanly, the log is damaged/])
})
