import { inspect } from 'node:util'
import t from 'tap'
import { Entry } from '@kvorum/client'

const entryWith = (value: Uint8Array): Entry =>
  new Entry({ key: Buffer.from('café'), value, create_revision: 2, mod_revision: 3, version: 1, lease: 0n })

const printed = (value: unknown): string => inspect(value, { breakLength: Infinity })

t.test('a printed entry shows its key and value as text', async t => {
  const entry = entryWith(Buffer.from('two\nlines'))
  const text =
    "Entry { key: 'café', value: 'two\\nlines', createRevision: 2, modRevision: 3, version: 1, lease: 0n }"
  t.equal(printed(entry), text)
  t.equal(printed({ entries: [entry] }), `{ entries: [ ${text} ] }`)
})

t.test('bytes that are not UTF-8 are printed in hex', async t => {
  t.match(printed(entryWith(Uint8Array.of(0xff, 1))), "key: 'café', value: <Buffer ff 01>,")
})
