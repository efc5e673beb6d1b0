import t from 'tap'
import type { Field } from '#src/fields.js'
import { ConnectionError } from '#src/frames.js'
import { HpackDecoder } from '#src/hpack/decoder.js'

/** RFC 7541, appendix C, and what no encoder may write. */

const bytes = (hex: string): Buffer => Buffer.from(hex.replaceAll(' ', ''), 'hex')
const decoder = (): HpackDecoder => new HpackDecoder(64 * 1024)

interface Step {
  readonly hex: string
  readonly fields: readonly Field[]
  /** Newest first. */
  readonly table: readonly Field[]
}

const HOST: Field = [':authority', 'www.example.com']
const NO_CACHE: Field = ['cache-control', 'no-cache']
const CUSTOM: Field = ['custom-key', 'custom-value']
const GET: Field = [':method', 'GET']

const requests = (...hex: readonly [string, string, string]): Step[] => [
  { hex: hex[0], fields: [GET, [':scheme', 'http'], [':path', '/'], HOST], table: [HOST] },
  {
    hex: hex[1],
    fields: [GET, [':scheme', 'http'], [':path', '/'], HOST, NO_CACHE],
    table: [NO_CACHE, HOST],
  },
  {
    hex: hex[2],
    fields: [GET, [':scheme', 'https'], [':path', '/index.html'], HOST, CUSTOM],
    table: [CUSTOM, NO_CACHE, HOST],
  },
]

const PRIVATE: Field = ['cache-control', 'private']
const DATE: Field = ['date', 'Mon, 21 Oct 2013 20:13:21 GMT']
const LATER: Field = ['date', 'Mon, 21 Oct 2013 20:13:22 GMT']
const LOCATION: Field = ['location', 'https://www.example.com']
const GZIP: Field = ['content-encoding', 'gzip']
const COOKIE: Field = ['set-cookie', 'foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1']

const responses = (...hex: readonly [string, string, string]): Step[] => [
  {
    hex: hex[0],
    fields: [[':status', '302'], PRIVATE, DATE, LOCATION],
    table: [LOCATION, DATE, PRIVATE, [':status', '302']],
  },
  {
    hex: hex[1],
    fields: [[':status', '307'], PRIVATE, DATE, LOCATION],
    table: [[':status', '307'], LOCATION, DATE, PRIVATE],
  },
  {
    hex: hex[2],
    fields: [[':status', '200'], PRIVATE, LATER, LOCATION, GZIP, COOKIE],
    table: [COOKIE, GZIP, LATER],
  },
]

const SEQUENCES: Readonly<Record<string, readonly Step[]>> = {
  'C.3 requests': requests(
    '8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d',
    '8286 84be 5808 6e6f 2d63 6163 6865',
    '8287 85bf 400a 6375 7374 6f6d 2d6b 6579 0c63 7573 746f 6d2d 7661 6c75 65',
  ),
  'C.4 requests by Huffman': requests(
    '8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff',
    '8286 84be 5886 a8eb 1064 9cbf',
    '8287 85bf 4088 25a8 49e9 5ba9 7d7f 8925 a849 e95b b8e8 b4bf',
  ),
  'C.5 responses, a table of 256 bytes': responses(
    `4803 3330 3258 0770 7269 7661 7465 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3120
     474d 546e 1768 7474 7073 3a2f 2f77 7777 2e65 7861 6d70 6c65 2e63 6f6d`,
    '4803 3330 37c1 c0bf',
    `88c1 611d 4d6f 6e2c 2032 3120 4f63 7420 3230 3133 2032 303a 3133 3a32 3220 474d 54c0 5a04 677a 6970 7738
     666f 6f3d 4153 444a 4b48 514b 425a 584f 5157 454f 5049 5541 5851 5745 4f49 553b 206d 6178 2d61 6765 3d33
     3630 303b 2076 6572 7369 6f6e 3d31`,
  ),
  'C.6 responses by Huffman, a table of 256 bytes': responses(
    `4882 6402 5885 aec3 771a 4b61 96d0 7abe 9410 54d4 44a8 2005 9504 0b81 66e0 82a6 2d1b ff6e 919d 29ad 1718
     63c7 8f0b 97c8 e9ae 82ae 43d3`,
    '4883 640e ffc1 c0bf',
    `88c1 6196 d07a be94 1054 d444 a820 0595 040b 8166 e084 a62d 1bff c05a 839b d9ab 77ad 94e7 821d d7f2 e6c7
     b335 dfdf cd5b 3960 d5af 2708 7f36 72c1 ab27 0fb5 291f 9587 3160 65c0 03ed 4ee5 b106 3d50 07`,
  ),
}

/** An indexed field each, from the first one that is not static. */
const TABLE_INDEX = 0x80 | 62

for (const [name, steps] of Object.entries(SEQUENCES))
  t.test(name, async t => {
    const hpack = decoder()
    // 256, in five bits and the rest.
    if (name.includes('256')) hpack.decode(bytes('3fe101'))
    for (const { hex, fields, table } of steps) {
      t.strictSame(hpack.decode(bytes(hex.replaceAll(/\s/g, ''))), fields)
      t.strictSame(hpack.decode(Buffer.from(table.map((_, at) => TABLE_INDEX + at))), table, 'its table')
      const next = Buffer.of(TABLE_INDEX + table.length)
      const before = hpack.changes
      t.throws(() => hpack.decode(next), ConnectionError, 'no more is in it')
      t.equal(hpack.changes, before)
    }
  })

t.test('C.2 single fields: kept in the table or not', async t => {
  const cases: readonly (readonly [string, Field, boolean])[] = [
    [
      '400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572',
      ['custom-key', 'custom-header'],
      true,
    ],
    ['040c 2f73 616d 706c 652f 7061 7468', [':path', '/sample/path'], false],
    ['1008 7061 7373 776f 7264 0673 6563 7265 74', ['password', 'secret'], false],
    ['82', GET, false],
  ]
  for (const [hex, field, isKept] of cases) {
    const hpack = decoder()
    t.strictSame(hpack.decode(bytes(hex)), [field])
    const again = (): unknown => hpack.decode(Buffer.of(TABLE_INDEX))
    if (isKept) t.strictSame(again(), [field])
    else t.throws(again, ConnectionError)
  }
})

t.test('C.1 numbers: 10 and 1337 in five bits and more, and the largest table', async t => {
  for (const hex of ['2a', '3f9a0a', '3fe11f']) t.strictSame(decoder().decode(bytes(hex)), [])
  t.throws(() => decoder().decode(bytes('3fe21f')), /table size of 4097 bytes/)
})

t.test('the size of the table: smaller, gone, and as before', async t => {
  const hpack = decoder()
  const keep = bytes(`40 01 61 01 62`)
  hpack.decode(keep)
  t.strictSame(hpack.decode(bytes('20 3fe11f')), [], 'twice in one block')
  t.throws(() => hpack.decode(Buffer.of(TABLE_INDEX)), ConnectionError, 'it was emptied')
  hpack.decode(keep)
  t.strictSame(hpack.decode(Buffer.of(TABLE_INDEX)), [['a', 'b']])
  hpack.decode(bytes('3f02'))
  t.strictSame(hpack.decode(keep), [['a', 'b']], 'a field that is larger than the table')
  t.throws(() => hpack.decode(Buffer.of(TABLE_INDEX)), ConnectionError, 'leaves it empty')
})

t.test('what no encoder writes', async t => {
  const cases: Readonly<Record<string, string>> = {
    'index 0': '80',
    'an index that is in no table': 'ff00',
    'a change of the table behind a field': '8220',
    'a number without end': 'ffffffffffffff',
    'a number that is cut': 'ff',
    'a name that is cut': '000a61',
    'a value that is cut': '00016102',
    'a field without a value': '000161',
    'a length beyond the block': '00ffffff7f',
    'Huffman: the end of a string within it': '000161 84 ffffffff',
    'Huffman: padding of zeros': '000161 81 18',
    'Huffman: padding of a whole byte': '000161 82 1fff',
  }
  for (const [name, hex] of Object.entries(cases))
    t.throws(() => decoder().decode(bytes(hex)), { code: 9 }, name)
})

t.test('more fields than are allowed: the table learns from them all the same', async t => {
  const hpack = new HpackDecoder(100)
  t.equal(hpack.decode(bytes('40 01 61 01 62'.repeat(4))), null)
  t.strictSame(hpack.decode(Buffer.of(TABLE_INDEX)), [['a', 'b']])
})
