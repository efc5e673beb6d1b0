import t from 'tap'
import { fromBase64, hexLines, inPath, readKey, textOf, toBase64, utf8, writtenKey } from '#src/data/bytes.js'

t.test('a key is written as one line that names it and no other', async t => {
  const cases: readonly (readonly [Uint8Array, string])[] = [
    [utf8('plain/key'), 'plain/key'],
    [utf8('grüße/世界'), 'grüße/世界'],
    [utf8('<script>'), '<script>'],
    [utf8('a\nb\0'), 'a\\x0ab\\x00'],
    [utf8('C:\\dir'), 'C:\\dir'],
    [utf8('\\x41'), '\\x5cx41'],
    [utf8('a\u202Eb'), 'a\\xe2\\x80\\xaeb'],
    [Uint8Array.of(0xff, 0x41, 0x5c), '\\xffA\\x5c'],
    [new Uint8Array(0), ''],
  ]
  for (const [bytes, written] of cases) {
    t.equal(writtenKey(bytes), written)
    t.strictSame(readKey(written), bytes, `${written} and back`)
  }
})

t.test('bytes as base64, in a path, and in hex', async t => {
  const all = Uint8Array.from({ length: 20_000 }, (_, at) => at % 256)
  t.strictSame(fromBase64(toBase64(all)), all)
  t.equal(toBase64(utf8('hello')), Buffer.from('hello').toString('base64'))
  t.equal(decodeURIComponent(inPath(utf8('a/b ?#%ü'))), 'a/b ?#%ü')
  t.equal(inPath(utf8('a/b.c')), 'a%2Fb%2Ec')
  t.equal(
    hexLines(utf8('<b>0123456789abcdef')),
    '000000  3c 62 3e 30 31 32 33 34 35 36 37 38 39 61 62 63  <b>0123456789abc\n' +
      `000010  ${'64 65 66'.padEnd(47)}  def`,
  )
  t.equal(textOf(Uint8Array.of(0xc3)), null)
})
