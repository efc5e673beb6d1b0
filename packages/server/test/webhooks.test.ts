import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { Finding } from '@kvorum/model'
import type { Overview } from '#src/overview/overview.js'
import { Webhooks, type Notice } from '#src/overview/webhooks.js'
import { refusal } from './configuration.js'
import { FakeNode } from './fakeNode.js'
import { until } from './harness.js'

const FINDING: Finding = {
  code: 'slowDisk',
  severity: 'warning',
  member: 'n2',
  text: 'Its disk is slow.',
  next: 'Use another.',
}
const TIMING = { lookMs: 5, looks: 2, answerMs: 500 }

/** A webhook, with what it was told; `answer` may refuse. */
async function webhook(t: Test, answer: (request: IncomingMessage, response: ServerResponse) => void) {
  const notices: Notice[] = []
  const server = createServer((request, response) => {
    void text(request).then(body => {
      notices.push(JSON.parse(body) as Notice)
      answer(request, response)
    })
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => {
    server.closeAllConnections()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  return { notices, url: new URL(`http://127.0.0.1:${port}/secret`) }
}

/** A node that leads, and a cluster in which `findings` are wrong. */
function watched(t: Test, urls: readonly URL[], findings: Finding[]) {
  const node = new FakeNode()
  const warnings: string[] = []
  const warn = (facts: object): void => void warnings.push(JSON.stringify(facts))
  const logger = { debug: () => {}, info: () => {}, warn, error: () => {}, fatal: () => {} }
  const members: { id: string; name: string; report: object | null }[] = ['first', 'self'].map(id => ({
    id,
    name: id,
    report: {},
  }))
  const overview = {
    cluster: () => Promise.resolve({ cluster: 'c', answeredBy: 'self', members, findings: [...findings] }),
  }
  const leads = { leaderNode: () => node.self, self: node.self }
  const webhooks = new Webhooks(leads as never, overview as unknown as Overview, urls, logger, TIMING)
  t.teardown(() => webhooks.close())
  return { warnings, leads, members }
}

t.test('a webhook hears of a finding once, and when it is over', async t => {
  const { notices, url } = await webhook(t, (_, response) => response.end())
  const findings = [FINDING]
  watched(t, [url], findings)
  await until(() => notices.length === 1, 'the notice')
  findings.pop()
  await until(() => notices.length === 2, 'the end of it')
  t.match(notices, [
    { state: 'raised', cluster: 'c', finding: FINDING, text: 'kvorum: n2: Its disk is slow. Use another.' },
    { state: 'cleared', text: 'kvorum: over: n2: Its disk is slow.' },
  ])
})

t.test('a webhook that refuses or hangs is tried again, and keeps no other from hearing', async t => {
  let refused = 0
  const hanging = await webhook(t, () => undefined)
  const second = await webhook(t, (_, response) => {
    if (++refused < 3) response.statusCode = 500
    response.end()
  })
  const well = await webhook(t, (_, response) => response.end())
  const { warnings } = watched(t, [hanging.url, second.url, well.url], [FINDING])
  await until(() => well.notices.length === 1, 'the well one')
  await until(() => second.notices.length === 3, 'the third try')
  await until(() => warnings.some(line => line.includes(hanging.url.host)), 'the one that hangs')
  t.equal(well.notices.length, 1)
  t.notOk(warnings.some(line => line.includes('secret')))
})

async function someLooks(): Promise<void> {
  let looks = 0
  const timer = setInterval(() => looks++, TIMING.lookMs)
  await until(() => looks > 10, 'some looks')
  clearInterval(timer)
}

t.test('a follower tells nothing; without a leader the first that answers does, to the end', async t => {
  const { notices, url } = await webhook(t, (_, response) => response.end())
  const findings = [FINDING]
  const { leads, members } = watched(t, [url], findings)
  for (const leader of [7n, 0n]) {
    leads.leaderNode = () => leader as never
    await someLooks()
    t.same(notices, [])
  }
  members[0]!.report = null
  await until(() => notices.length === 1, 'the notice')
  leads.leaderNode = () => 7n as never
  findings[0] = { ...FINDING, code: 'for the leader to tell' }
  await until(() => notices.length === 2, 'the end of it')
  await someLooks()
  t.same(
    notices.map(({ state, sentBy, finding }) => `${state} ${sentBy} ${finding.code}`),
    ['raised self slowDisk', 'cleared self slowDisk'],
  )
})

t.test('a finding does not clear just because its member stops answering', async t => {
  const { notices, url } = await webhook(t, (_, response) => response.end())
  const findings = [{ ...FINDING, member: 'first' }]
  const { members } = watched(t, [url], findings)
  const told = (): string[] => notices.map(({ state, finding }) => `${state} ${finding.code}`)
  await until(() => notices.length === 1, 'the notice')
  members[0]!.report = null
  findings[0] = { ...FINDING, member: 'first', code: 'memberSilent' }
  await until(() => told().includes('raised memberSilent'), 'the silence')
  t.same(told(), ['raised slowDisk', 'raised memberSilent'])
  members[0]!.report = {}
  findings.pop()
  await until(() => notices.length === 4, 'the end of both')
  t.same(told().slice(2), ['cleared slowDisk', 'cleared memberSilent'])
})

t.test('findings of one kind about different things are each told', async t => {
  const { notices, url } = await webhook(t, (_, response) => response.end())
  watched(
    t,
    [url],
    ['1', '2'].map(subject => ({ ...FINDING, code: 'shardHot', subject })),
  )
  await until(() => notices.length === 2, 'both')
  t.same(
    notices.map(({ finding }) => finding.subject),
    ['1', '2'],
  )
})

t.test('a user and password in the URL are sent as basic authentication, and never logged', async t => {
  let authorization: string | undefined
  const { url } = await webhook(t, (request, response) => {
    ;({ authorization } = request.headers)
    response.writeHead(500).end()
  })
  const { warnings } = watched(t, [new URL(`http://ann:p%40ss@${url.host}/`)], [FINDING])
  await until(() => warnings.length > 0, 'the refusal')
  t.equal(authorization, `Basic ${btoa('ann:p@ss')}`)
  t.notMatch(warnings.join(), /ann|p%40ss|p@ss/)
})

t.test('what is no URL is refused without being repeated', async t => {
  t.equal(
    refusal(['--webhook-urls=https://example.org/a,hooks.example.org/secret']),
    '--webhook-urls must be URLs such as https://example.org/alerts; entry 2 is not valid.',
  )
})
