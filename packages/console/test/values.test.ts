import t from 'tap'
import { utf8 } from '#src/data/bytes.js'
import { formsOf, indented, SHOWN_BYTES, shownAs } from '#src/data/values.js'

t.test('the forms of a value, the most telling one first', async t => {
  t.strictSame(formsOf(utf8('{"a":1}')), ['json', 'text', 'hex'])
  t.strictSame(formsOf(utf8('12')), ['text', 'hex'], 'a number is no different as JSON')
  t.strictSame(formsOf(utf8('hello')), ['text', 'hex'])
  t.strictSame(formsOf(Uint8Array.of(0xff)), ['hex'])
})

t.test('JSON gets lines, and its numbers stay as they are', async t => {
  const json = '{"n":12345678901234567890,"s":"a, {b}: \\"c\\"","e":{ },"l":[1, [ ],-0.10e3],"n":true}'
  const text = indented(json)
  t.strictSame(JSON.parse(text), JSON.parse(json))
  t.equal(
    text,
    [
      '{',
      '  "n": 12345678901234567890,',
      '  "s": "a, {b}: \\"c\\"",',
      '  "e": {},',
      '  "l": [',
      '    1,',
      '    [],',
      '    -0.10e3',
      '  ],',
      '  "n": true',
      '}',
    ].join('\n'),
  )
})

t.test('of a large value the beginning is shown, and that is said', async t => {
  const { text, note } = shownAs(utf8('ü'.repeat(SHOWN_BYTES)), 'text')
  t.equal(text, 'ü'.repeat(SHOWN_BYTES / 2))
  t.equal(note, 'These are the first 64.0 KiB of 128 KiB.')
  const odd = shownAs(utf8(`a${'ü'.repeat(SHOWN_BYTES)}`), 'text')
  t.equal(odd.text, `a${'ü'.repeat(SHOWN_BYTES / 2 - 1)}`, 'no letter is cut in two')
  t.equal(shownAs(utf8('x'), 'text').note, '')
})

t.test('deeply nested JSON is not indented without end', async t => {
  const json = '['.repeat(2_000) + ']'.repeat(2_000)
  const text = indented(json)
  t.ok(text.length < 100 * json.length, `${text.length} characters`)
  t.equal(text.replaceAll(/\s/g, ''), json)
})
