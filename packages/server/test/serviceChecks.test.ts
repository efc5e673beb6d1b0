import { createServer, type Server } from 'node:http'
import { createServer as createTcpServer, type AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { decodeInstance, type ServiceInstance } from '@kvorum/model'
import { SILENT } from '@kvorum/server'
import { accepted, rejected } from '#src/config/flag.js'
import { closeEdge, createEdge, edgeLimits } from '#src/edge/edge.js'
import { Checker } from '#src/services/checker.js'
import { runCheck, type CheckParts } from '#src/services/runCheck.js'
import { Schedule } from '#src/services/schedule.js'
import { configOf, listenerWarnings, running, until, type Running } from './harness.js'
import { ask, withHistory } from './keys.js'

const HOST = '127.0.0.1'

/** On the loopback, ended with the test. */
async function serving(t: Test, server: Server | ReturnType<typeof createTcpServer>): Promise<string> {
  await new Promise<void>(resolve => server.listen(0, HOST, resolve))
  t.teardown(() => {
    if ('closeAllConnections' in server) server.closeAllConnections()
    server.close()
  })
  return `${HOST}:${(server.address() as AddressInfo).port}`
}

const parts: CheckParts = { may: accepted, resolve: () => Promise.resolve([HOST]) }
const times = { interval: 1, timeout: 1, failures: 1, deregisterAfter: 0 }
const http = (path = '/', status = 0) => ({ kind: 'http', path, status, ...times }) as const
const open = new AbortController().signal

t.test('a check asks the registered address, once, and nobody else', async t => {
  const asked: string[] = []
  const address = await serving(
    t,
    createServer((request, response) => {
      asked.push(`${request.method} ${request.url} ${request.headers.host}`)
      if (request.url === '/moved') response.writeHead(302, { location: '/' })
      if (request.url === '/odd') response.writeHead(418)
      response.end('x'.repeat(100_000))
    }),
  )
  t.equal(await runCheck({ address, check: http() }, parts, open), null)
  t.equal(await runCheck({ address, check: http('/moved') }, parts, open), 'status 302')
  t.equal(await runCheck({ address, check: http('/odd', 418) }, parts, open), null)
  t.equal(await runCheck({ address, check: http('/', 204) }, parts, open), 'status 200')
  t.equal(await runCheck({ address, check: { kind: 'tcp', ...times } }, parts, open), null)
  t.strictSame(
    asked,
    ['/', '/moved', '/odd', '/'].map(path => `GET ${path} ${address}`),
  )
})

t.test('a name is resolved once; what is judged is what is dialled', async t => {
  let connections = 0
  const server = createTcpServer(socket => {
    connections++
    socket.on('error', () => {}).end()
  })
  const port = Number((await serving(t, server)).split(':')[1])
  const instance = { address: `some.name:${port}`, check: { kind: 'tcp', ...times } } as const
  const seen: string[] = []
  const told = (answer: CheckParts['may']): CheckParts => ({
    may: (address, at) => {
      seen.push(`${address}:${at}`)
      return answer(address, at)
    },
    resolve: host => {
      seen.push(host)
      return Promise.resolve([HOST])
    },
  })
  t.equal(
    await runCheck(
      instance,
      told(() => rejected('not there')),
      open,
    ),
    'not there',
  )
  t.equal(connections, 0, 'refused is not dialled')
  t.equal(await runCheck(instance, told(accepted), open), null)
  t.strictSame(seen, ['some.name', `${HOST}:${port}`, 'some.name', `${HOST}:${port}`])
  const nowhere = { ...parts, resolve: () => Promise.reject(new Error('ENOTFOUND')) }
  t.equal(await runCheck(instance, nowhere, open), 'the name some.name has no address')
})

t.test('whoever does not answer fails by the timeout', async t => {
  const address = await serving(
    t,
    createServer(() => {}),
  )
  t.equal(await runCheck({ address, check: http() }, parts, open), 'no answer within 1 s')
  const closing = new AbortController()
  const check = runCheck({ address, check: { ...http(), timeout: 60 } }, parts, closing.signal)
  closing.abort()
  t.type(await check, 'string', 'nor is it waited for when this member stops')
})

t.test('an answer that switches protocols ends the check', async t => {
  const upgrade = 'HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n'
  const server = createTcpServer(socket =>
    socket.on('error', () => {}).once('data', () => socket.write(upgrade)),
  )
  const address = await serving(t, server)
  t.equal(
    await runCheck({ address, check: http() }, parts, open),
    'the connection was closed without an answer',
  )
})

t.test('no more checks are under way than there may be, and none is left out', async t => {
  let late = 0
  const schedule = new Schedule(3, () => late++)
  let underWay = 0
  let most = 0
  const ran = new Set<number>()
  const waiting: (() => void)[] = []
  const all = Array.from({ length: 20 }, (_, id) => ({
    intervalMs: () => 1,
    run: async () => {
      most = Math.max(most, ++underWay)
      await new Promise<void>(resolve => waiting.push(resolve))
      ran.add(id)
      underWay--
    },
  }))
  for (const each of all) schedule.add(each)
  await until(() => {
    waiting.splice(0).forEach(resolve => resolve())
    return ran.size === 20
  }, 'a turn for everybody')
  t.equal(most, 3)
  t.ok(late > 0, 'those that waited longer than their interval are reported')
  schedule.remove(all[0]!)
  t.equal(schedule.size, 19)
  schedule.clear()
  waiting.splice(0).forEach(resolve => resolve())
  await until(() => underWay === 0, 'the end of those under way')
  t.equal(schedule.size, 0)
})

const put = (server: Running, id: string, instance: object): Promise<unknown> =>
  ask(server, 'PUT', `/services/web/${id}`, JSON.stringify(instance))
const read = async (server: Running, id: string): Promise<ServiceInstance | null> =>
  decodeInstance((await ask(server, 'GET', `/services/web/${id}`)).bytes)

t.test('the leader checks what is registered, and writes what has changed', async t => {
  let status = 200
  let asked = 0
  const address = await serving(
    t,
    createServer((_request, response) => {
      asked++
      response.writeHead(status).end()
    }),
  )
  await using server = await withHistory('--service-check-allow=127.0.0.0/8')
  const state = async (id: string, wanted: string): Promise<void> => {
    let found: string | undefined
    const look = async (): Promise<void> => void (found = (await read(server, id))?.health?.state ?? 'none')
    while (found !== wanted) await look()
  }
  const Check = { kind: 'http', interval: 1, failures: 1 }
  await put(server, 'a', { Addr: address, Check })
  await put(server, 'odd', { Addr: address, Check: { kind: 'http', interval: -1 } })
  await put(server, 'plain', { Addr: address })
  await state('a', 'healthy')
  const before = (await ask(server, 'GET', '/services/web/a')).headers.get('etag')
  const from = asked
  await until(() => asked > from + 1, 'two more checks')
  t.equal((await ask(server, 'GET', '/services/web/a')).headers.get('etag'), before, 'no write without news')
  status = 500
  await state('a', 'unhealthy')
  t.match(await read(server, 'a'), { health: { reason: 'status 500' } })
  await put(server, 'a', { Addr: address, Check: { ...Check, deregisterAfter: 1 } })
  await until(() => asked > from + 3, 'more checks')
  while ((await ask(server, 'GET', '/services/web/a')).status !== 404) await state('plain', 'none')
  t.match(await read(server, 'plain'), { address }, 'the others stay')
  const metrics = await (await fetch(`${server.url}/metrics`)).text()
  t.match(metrics, /kvorum_service_checks_total\{outcome="passed"\} [1-9]/)
})

t.test('many checks at a time do not make Node warn of a leak', async t => {
  using warnings = listenerWarnings()
  let asked = 0
  const address = await serving(
    t,
    createServer(() => asked++),
  )
  await using server = await withHistory('--service-check-allow=127.0.0.0/8')
  const value = JSON.stringify({ Addr: address, Check: { kind: 'http', timeout: 60 } })
  const puts = Array.from({ length: 12 }, (_, id) => ({ op: 'put', key: `services/web/${id}`, value }))
  await ask(server, 'POST', '', { do: puts })
  await until(() => asked === puts.length, 'all checks')
  t.strictSame(warnings.heard, [])
})

t.test('an instance for which there was no room is checked when another has gone', async t => {
  await using server = await running()
  for (const id of ['a', 'b', 'c'])
    await put(server, id, { Addr: `${id}.invalid:80`, Check: { kind: 'tcp' } })
  const asked = new Set<string>()
  // No name has an address, so nothing is dialled.
  const resolve = (host: string): Promise<readonly string[]> => {
    asked.add(host)
    return Promise.reject(new Error('ENOTFOUND'))
  }
  const edge = createEdge(server.node, edgeLimits(configOf()), SILENT, 1000, null)
  const checker = new Checker(edge, { may: () => rejected('no'), resolve, counted: () => {} }, 2)
  t.teardown(() => {
    checker.close()
    closeEdge(edge)
  })
  await until(() => asked.size >= 2, 'the checks that there is room for')
  t.strictSame([...asked], ['a.invalid', 'b.invalid'])
  await ask(server, 'DELETE', '/services/web/a')
  await until(() => asked.has('c.invalid'), 'the check of the third')
})

t.test('an unhealthy instance that registers again is checked at once', async t => {
  await using server = await running()
  const instance = { Addr: 'a.invalid:80', Check: { kind: 'tcp', interval: 3_600 } }
  await put(server, 'a', { ...instance, Health: { state: 'unhealthy', since: 1 } })
  let checks = 0
  const parts = {
    may: () => rejected('no'),
    resolve: () => Promise.resolve([]),
    counted: () => void checks++,
  }
  const edge = createEdge(server.node, edgeLimits(configOf()), SILENT, 1000, null)
  const checker = new Checker(edge, parts)
  t.teardown(() => {
    checker.close()
    closeEdge(edge)
  })
  await until(() => checks === 1, 'the first check')
  await put(server, 'a', instance)
  await until(() => checks > 1, 'the second check')
  t.equal(checks, 2)
})
