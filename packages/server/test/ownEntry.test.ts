import t from 'tap'
import { previewServer } from '#src/checkConfig.js'
import { agreeOnSelf } from '#src/founding/ownEntry.js'
import type { Names } from '#src/founding/names.js'
import { configOf } from './harness.js'

const HOSTS: Readonly<Record<string, readonly string[]>> = {
  'node1.example': ['10.0.0.1', 'fd00::1'],
  'node1.other': ['10.0.0.1'],
  'node2.example': ['10.0.0.2'],
}

const known: Names['lookUp'] = host => {
  const addresses = HOSTS[host]
  return addresses === undefined
    ? Promise.reject(Object.assign(new Error(host), { code: 'ENOTFOUND' }))
    : Promise.resolve(addresses)
}

const NAMES: Names = { lookUp: known, services: () => Promise.resolve([]), withinMs: 0 }

const agree = (listed: string, advertised: string, names: Partial<Names> = {}) => {
  const own = listed.split(' ').map(url => `default=${url}`)
  const config = configOf(
    `--initial-cluster=${own.join()}`,
    `--initial-advertise-peer-urls=${advertised.replaceAll(' ', ',')}`,
  )
  return agreeOnSelf(config, { ...NAMES, ...names })
}

t.test('this node is where --initial-cluster says, under whatever name', async t => {
  for (const [listed, advertised] of [
    ['http://10.0.0.1:1', 'http://10.0.0.1:1'],
    ['http://node1.example:1', 'http://10.0.0.1:1'],
    ['http://node1.example:1', 'http://[fd00::1]:1'],
    ['http://10.0.0.1:1', 'http://node1.example:1'],
    ['http://node1.example:1', 'http://node1.other:1'],
    ['http://localhost:1', 'http://127.0.0.1:1'],
    ['http://node1.example:1 http://10.0.0.2:1', 'http://node2.example:1 http://10.0.0.1:1'],
  ] as const) {
    const agreed = await agree(listed, advertised)
    const what = `${listed} and ${advertised}`
    t.match(agreed, { ok: true, value: { advertisePeerUrls: listed.split(' ').sort() } }, what)
  }
})

t.test('what is not the same is refused', async t => {
  for (const [listed, advertised] of [
    ['http://node2.example:1', 'http://10.0.0.1:1'],
    ['http://node1.example:2', 'http://10.0.0.1:1'],
    ['http://10.0.0.1:1', 'http://10.0.0.1:1 http://10.0.0.2:1'],
  ] as const)
    t.match(await agree(listed, advertised), {
      ok: false,
      reason:
        /^--initial-cluster has the peer URLs .* for "default", but --initial-advertise-peer-urls are .*[^e]\.$/,
    })
  t.match(await agreeOnSelf(configOf('--initial-cluster=a=http://a:1'), NAMES), {
    ok: false,
    reason: '--initial-cluster must contain this member, "default".',
  })
})

t.test('names that nobody knows, or that nobody answers for, end the start in time', async t => {
  const unknown = await agree('http://nowhere.example:1', 'http://10.0.0.1:1')
  t.match(unknown, {
    ok: false,
    reason: /is unclear whether they are the same: the name nowhere\.example was not found \(ENOTFOUND\)\.$/,
  })
  const silent = await agree('http://node1.example:1', 'http://10.0.0.1:1', {
    lookUp: () => new Promise(() => {}),
    withinMs: 10,
  })
  t.match(silent, { ok: false, reason: /the name node1\.example was not found \(no answer\)\.$/ })
  let asked = 0
  const late: Names['lookUp'] = host => (asked++ === 0 ? known('not yet') : known(host))
  t.match(await agree('http://node1.example:1', 'http://10.0.0.1:1', { lookUp: late, withinMs: 10_000 }), {
    ok: true,
  })
})

t.test('check-config only warns of a name that is not known yet', async t => {
  const config = configOf(
    `--data-dir=${t.testdir()}`,
    '--initial-cluster=default=http://nowhere.example:2380',
  )
  t.match(await previewServer(config, NAMES), {
    ok: true,
    value: { warnings: [/the name nowhere\.example was not found/] },
  })
})
