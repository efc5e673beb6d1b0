import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { run } from '#src/run.js'
import { pair, record, type Script } from './fakes.js'

const RANGE = 'etcdserverpb.KV/Range'
const PUT = 'etcdserverpb.KV/Put'

async function play(argv: string, script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, argv.split(' '))
  return { status, out: recorder.out(), err: recorder.err(), calls: recorder.calls }
}

const check = { kind: 'tcp' }
const sick = { state: 'unhealthy', since: 1, reason: 'ECONNREFUSED' }
const stored = (fields: object): string => JSON.stringify({ Op: 0, Addr: '10.0.0.7:80', ...fields })

t.test('instances are listed with their health', async t => {
  const kvs = [
    pair('services/web/a', stored({ Zone: 'x', Weight: 2, Tags: ['new', 'eu'] })),
    pair('services/web/b', stored({ Check: check, Health: sick })),
    pair('services/web/c', stored({ Check: check })),
    pair('services/web/stray', 'something else'),
  ]
  const listed = await play('service list', { answers: { [RANGE]: { kvs } } })
  t.equal(
    listed.out,
    'web, a, 10.0.0.7:80, healthy, x, 2, new eu\n' +
      'web, b, 10.0.0.7:80, unhealthy: ECONNREFUSED, , 1, \n' +
      'web, c, 10.0.0.7:80, unknown, , 1, \n',
  )
  const one = await play('service list web -w table', {
    answers: { [RANGE]: { kvs: [pair('web/a', stored({}))] } },
  })
  t.match(one.out, /\| +web \| +a \| 10\.0\.0\.7:80 \| healthy \|/)
  t.strictSame(
    one.calls.map(({ request }) => String((request as { key: Uint8Array }).key)),
    ['services/web/', 'web/'],
  )
})

t.test('a service is listed from the folders that the user may read', async t => {
  const listWithout = async (...denied: string[]) => {
    const { io, out, err } = record({ answers: { [RANGE]: { kvs: [pair('services/web/a', stored({}))] } } })
    const connect: typeof io.connect = async (...options) => {
      const connection = await io.connect(...options)
      const call: typeof connection.call = async (name, request) => {
        if (denied.includes(String((request as { key: Uint8Array }).key)))
          throw new KvorumError('ERR_KV_PERMISSION_DENIED', 'etcdserver: permission denied')
        return connection.call(name, request)
      }
      return { ...connection, call }
    }
    const status = await run({ ...io, connect }, ['service', 'list', 'web'])
    return { status, out: out(), err: err() }
  }
  for (const folder of ['web/', 'services/web/'])
    t.strictSame(await listWithout(folder), {
      status: 0,
      out: 'web, a, 10.0.0.7:80, healthy, , 1, \n',
      err: '',
    })
  t.match(await listWithout('web/', 'services/web/'), { status: 1, err: /permission denied/ })
})

t.test('an instance is registered and removed', async t => {
  const asked = async (argv: string, script?: Script) => {
    const { calls, out, err } = await play(argv, script)
    t.equal(err, '')
    const { key, value } = calls.at(-1)!.request as { key: Uint8Array; value: Uint8Array }
    return { out, key: String(key), value: JSON.parse(String(value)) as Record<string, unknown> }
  }
  const plain = await asked('service register web a 10.0.0.7:80 --zone x --weight 3 --tags new,eu')
  t.match(plain, { out: 'web/a is registered\n', key: 'services/web/a' })
  t.match(plain.value, { Addr: '10.0.0.7:80', Zone: 'x', Weight: 3, Tags: ['new', 'eu'] })
  const http = await asked('service register web a 10.0.0.7:80 --check /health --deregister-after 60')
  t.match(http.value.Check, { kind: 'http', path: '/health', interval: 10, deregisterAfter: 60 })
  const healthAfter = async (Health: object): Promise<unknown> => {
    const answers = { [RANGE]: { kvs: [pair('services/web/a', stored({ Check: check, Health }))] } }
    return (await asked('service register web a 10.0.0.7:80 --check tcp', { answers })).value.Health
  }
  const well = { state: 'healthy', since: 1 }
  t.strictSame(await healthAfter(well), well, 'a healthy one stays healthy')
  t.equal(await healthAfter(sick), undefined, 'an unhealthy one starts afresh')
  const removed = await play('service deregister web a', {
    answers: { 'etcdserverpb.KV/DeleteRange': { deleted: 1 } },
  })
  t.match(removed, { status: 0, out: 'web/a is removed\n' })
  t.match(await play('service deregister web a'), { status: 1, err: /web\/a is not registered/ })
})

t.test('what makes no sense is refused', async t => {
  for (const [argv, err] of [
    ['service register Web a 10.0.0.7:80', /not a valid service name/],
    ['service register web a/b 10.0.0.7:80', /not an id/],
    ['service register web a 10.0.0.7 --check tcp', /host and a port/],
    ['service register web a 10.0.0.7:80 --check health', /tcp or a path/],
    ['service register web a 10.0.0.7:80 --interval 5', /--check is needed/],
    ['service register web a 10.0.0.7:80 --check tcp --interval 0', /whole number from 1/],
  ] as const) {
    const refused = await play(argv)
    t.match(refused, { err }, argv)
    t.not(refused.status, 0)
    t.notOk(refused.calls.some(({ name }) => name === PUT))
  }
})

t.test('an instance that expires while it is changed does not become permanent', async t => {
  const answers = {
    [RANGE]: { kvs: [pair('services/web/a', stored({}), { lease: '7' })] },
    [PUT]: new Error('etcdserver: key not found'),
  }
  const { status, err, calls } = await play('service register web a 10.0.0.7:80', { answers })
  t.match({ status, err }, { status: 1, err: /has just expired/ })
  t.equal(calls.length, 2)
})
