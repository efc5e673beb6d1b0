import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { run } from '#src/run.js'
import { pair, record, type Script } from './fakes.js'

const RANGE = 'etcdserverpb.KV/Range'
const TXN = 'etcdserverpb.KV/Txn'
const base64 = (text: string): string => Buffer.from(text, 'latin1').toString('base64')

async function play(argv: readonly string[], script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, argv)
  return { status, out: recorder.out(), err: recorder.err(), calls: recorder.calls }
}

/** The keys that a transaction puts, and their values. */
const putsOf = (request: unknown): string[] =>
  (request as { success: { request_put: { key: Uint8Array; value: Uint8Array } }[] }).success.map(
    ({ request_put: { key, value } }) =>
      `${Buffer.from(key).toString('latin1')}=${Buffer.from(value).toString('latin1')}`,
  )

t.test('export prints a line of JSON for each key', async t => {
  const odd = { ...pair('a', 'b'), key: base64('\xff'), value: base64('\0') }
  const answers = { [RANGE]: { kvs: [pair('k', 'line\nbreak "ä"'), odd], count: '2' } }
  const { out, err, calls } = await play(['export'], { answers })
  t.equal(out, '{"key":"k","value":"line\\nbreak \\"ä\\""}\n{"key":{"base64":"/w=="},"value":"\\u0000"}\n')
  t.equal(err, 'Exported 2 keys.')
  t.match(calls, [{ name: RANGE, request: { key: Buffer.alloc(1), range_end: Buffer.alloc(1), limit: 10 } }])
  const some = await play(['export', '--prefix', 'k'], { answers })
  t.match(some.calls, [{ request: { key: Buffer.from('k'), range_end: Buffer.from('l') } }])
})

t.test('import takes them as people save them', async t => {
  const { status, err, calls } = await play(['import'], {
    input:
      '\ufeff{"key":"a","value":"1"}\r\n\r\n  \n{"value":{"base64":"/w"}, "key":"b"}\n{"key":"a","value":"2"}',
  })
  t.equal(status, 0, err)
  t.same(
    calls.map(({ name, request }) => [name, putsOf(request)]),
    [
      [TXN, ['a=1', 'b=\xff']],
      [TXN, ['a=2']],
    ],
  )
  t.equal(err, 'Imported 3 keys.')
  const many = Array.from({ length: 250 }, (_, at) => JSON.stringify({ key: `${at}`, value: '' })).join('\n')
  const large = await play(['import'], { input: many })
  t.same(
    large.calls.map(({ request }) => putsOf(request).length),
    [100, 100, 50],
  )
})

t.test('a line that is none is named, and what came before it stays', async t => {
  const rows: readonly (readonly [string, RegExp])[] = [
    ['{"key":"a"', /line 2 is not JSON/],
    ['{"key":"","value":"1"}', /line 2 has no "key"/],
    ['{"key":7,"value":"1"}', /line 2 has no "key"/],
    ['{"key":"a","value":null}', /line 2 has no "value"/],
    ['{"key":"a","value":{"base64":"?"}}', /line 2 has no "value"/],
    ['{"key":"a","value":"caf\udcc3', /line 2 is not JSON: it does not end with }, so it was cut short/],
    ['{\n  "key": "a",\n  "value": "1"\n}', /line 2 starts an object of several lines; .* jq -c \. /],
    ['[\n  {"key":"a","value":"1"}\n]', /line 2 starts an array; .* jq -c '\.\[\]' /],
    ['[{"key":"a","value":"1"}]', /line 2 starts an array/],
    ['{"key":"YQ==","mod_revision":2,"version":1,"value":"Yg=="}', /line 2 has "mod_revision" .* in base64/],
    ['null', /line 2 has no "key"/],
    ['{\0"\0k\0', /line 2 is not UTF-8: save the file as UTF-8/],
  ]
  for (const [line, complaint] of rows) {
    const { status, err, calls } = await play(['import'], { input: `{"key":"first","value":""}\n${line}\n` })
    t.equal(status, 3)
    t.match(err, complaint)
    t.equal(calls.length, 1)
  }
})

t.test('a word that is nearly a command or a flag', async t => {
  t.match(await play(['exprot']), {
    status: 1,
    err: /unknown command "exprot"\. Did you mean kvorum export\?/,
  })
  t.match(await play(['get', 'k', '--prefx']), {
    status: 1,
    err: /unknown flag --prefx; the nearest one is --prefix\./,
  })
})

t.test('base64 is checked at any length', async t => {
  const statusOf = async (base64: string): Promise<number> =>
    (await play(['import'], { input: JSON.stringify({ key: 'k', value: { base64 } }) })).status
  t.equal(await statusOf(Buffer.alloc(8_000_000, 0xff).toString('base64')), 0)
  for (const text of ['', 'AA', 'AA==', 'AAA', 'AAA=']) t.equal(await statusOf(text), 0, text)
  for (const text of ['A', '=', 'AA=', 'A===', 'AAAA==', 'A=AA']) t.equal(await statusOf(text), 3, text)
})

t.test('export waits for a slow reader, and never prints much at once', async t => {
  const kvs = Array.from({ length: 8 }, (_, i) => pair(`k${i}`, 'v'.repeat(100_000)))
  let [waiting, most, total] = [0, 0, 0]
  const write = ({ length }: string | Uint8Array): void => {
    total += length
    most = Math.max(most, (waiting += length))
  }
  const drained = async (): Promise<void> => void (waiting = 0)
  t.equal(await run({ ...record({ answers: { [RANGE]: { kvs } } }).io, write, drained }, ['export']), 0)
  t.equal(total, 8 * 100_024)
  t.ok(most < 200_000, `${most} bytes waited`)
})

t.test('the word that other stores use for a command names the right one', async t => {
  const rows = { set: 'put', delete: 'del', rm: 'del', ls: "get --prefix --keys-only ''" }
  for (const [word, command] of Object.entries(rows))
    t.match(await play([word, 'k']), {
      status: 1,
      err: `Did you mean kvorum ${command}?`,
      calls: { length: 0 },
    })
})

/** Runs a command whose requests fail from the one with this number on, counted from 1. */
async function failingFrom(number: number, error: Error, argv: readonly string[], script: Script) {
  const { io, calls, err } = record(script)
  const connect: typeof io.connect = async options => {
    const connection = await io.connect(options)
    return {
      ...connection,
      call: (name, request) =>
        calls.length + 1 < number ? connection.call(name, request) : Promise.reject(error),
    }
  }
  return { status: await run({ ...io, connect }, argv), err: err() }
}

t.test('an export that fails halfway says that it is incomplete', async t => {
  const script = { answers: { [RANGE]: { kvs: [pair('k', 'v')], count: '5', more: true } } }
  const lost = new Error('lost')
  const incomplete = 'The export is incomplete: it has 1 of 5 keys.'
  t.same(await failingFrom(2, lost, ['export'], script), { status: 1, err: `Error: lost\n${incomplete}` })
  t.same(await failingFrom(1, lost, ['export'], script), { status: 1, err: 'Error: lost' })
  const compacted = new KvorumError('ERR_KV_COMPACTED', 'compacted')
  t.match(await failingFrom(2, compacted, ['export'], script), {
    status: 1,
    err: `${incomplete} Its revision was compacted while it ran: run it again.`,
  })
})

t.test('an import that the server refuses names the lines', async t => {
  const lines = Array.from({ length: 250 }, (_, at) => JSON.stringify({ key: `${at}`, value: '' }))
  const script = { input: `\n${lines.join('\n')}` }
  t.same(await failingFrom(2, new Error('denied'), ['import'], script), {
    status: 1,
    err: 'Error: denied\nThe import stopped at lines 102 to 201, which are written together. All earlier lines have been imported.',
  })
  const tooLarge = new KvorumError('ERR_KV_REQUEST_TOO_LARGE', 'too large')
  t.match(await failingFrom(3, tooLarge, ['import'], script), { err: 'stopped at line 202. All earlier' })
  const lost = Object.assign(new Error('timed out'), { outcome: 'unknown' })
  t.match(await failingFrom(1, lost, ['import'], script), {
    err: /^Error: timed out\nThe write may have been applied, or may still be\. It is safe to run the import again\.\nThe import stopped/,
  })
})

t.test('export warns that keys lose their leases', async t => {
  const kvs = [pair('a', 'v'), pair('lock/1', '', { lease: '7' }), pair('lock/2', '', { lease: '8' })]
  t.match(await play(['export'], { answers: { [RANGE]: { kvs } } }), {
    status: 0,
    err: 'Warning: leases are not exported, so 2 keys will no longer expire after an import. The first is "lock/1".',
  })
})

t.test('import warns once about fields that it ignores', async t => {
  const input = '{"key":"a","value":"1"}\n{"key":"b","value":"2","ttl":60}\n{"key":"c","value":"3","lease":7}'
  const { status, err } = await play(['import'], { input })
  t.equal(status, 0)
  t.equal(
    err,
    'Imported 3 keys.\nWarning: only "key" and "value" are imported. Other fields were ignored, such as "ttl" in line 2.',
  )
})

t.test('import names Latin-1 as the cause, and takes joined files that each begin with a BOM', async t => {
  t.match(await play(['import'], { input: '{"key":"a","value":"caf\udce9"}' }), {
    status: 3,
    err: 'line 1 is not UTF-8',
  })
  const joined = await play(['import'], {
    input: '\ufeff{"key":"a","value":"1"}\n\ufeff{"key":"b","value":"2"}',
  })
  t.same(
    joined.calls.map(({ request }) => putsOf(request)),
    [['a=1', 'b=2']],
  )
})
