import { connect, type KvorumClient } from '@kvorum/client'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'

/** More large reads and writes at once than a member's budgets hold, and than one connection may queue. */

const VALUE = Buffer.alloc(1_000_000, 'v')
const PATIENT = { timeoutMs: 120_000, attemptTimeoutMs: 120_000, retry: { attemptsMax: 1 } }
const ROOT = { username: 'root', password: 'secret' }
const SERVICES = 1_500

const atOnce = <Value>(count: number, work: (at: number) => Promise<Value>): Promise<Value[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => work(at)))

async function started(t: Test, flags: string[] = []): Promise<string> {
  const cluster = await Cluster.create(t, { nodes: 1, flags })
  for (const node of cluster.nodes) node.start()
  await cluster.healthy()
  return cluster.endpoints[0]!
}

for (const pipelining of [true, false])
  t.test(`one client reads 300 MB and writes 80 MB at once; pipelining: ${pipelining}`, async t => {
    await using db = await connect({ endpoints: await started(t), pipelining, ...PATIENT })
    await atOnce(80, at => db.put(`k${at}`, Buffer.alloc(VALUE.length, at)))
    const areRight = await atOnce(300, async at => (await db.get(`k${at % 80}`))!.value.at(-1) === at % 80)
    t.ok(areRight.every(Boolean))
  })

t.test('HTTP clients write and read at once', async t => {
  const url = await started(t)
  const bytesOf = async (path: string, init: RequestInit = {}): Promise<number> => {
    const response = await fetch(url + path, init)
    if (!response.ok) throw new Error(await response.text())
    return (await response.arrayBuffer()).byteLength
  }
  const bodyOf = (at: number): Buffer | ReadableStream => (at % 2 === 0 ? VALUE : new Blob([VALUE]).stream())
  await atOnce(40, at => bytesOf(`/kv/k${at}`, { method: 'PUT', body: bodyOf(at), duplex: 'half' }))
  t.strictSame(new Set(await atOnce(120, at => bytesOf(`/kv/k${at % 40}`))), new Set([VALUE.length]))
  const range = { method: 'POST', body: JSON.stringify({ key: btoa('k0') }) }
  t.ok((await atOnce(80, () => bytesOf('/v3/kv/range', range))).every(bytes => bytes > VALUE.length))
})

/** The first and the last page both have to show the write. */
async function writesAndLists(db: KvorumClient, at: number): Promise<boolean> {
  const keys = [`s/!${at}`, `s/~${at}`]
  const written = await Promise.all(keys.map(key => db.put(key, 'v')))
  const { entries } = await db.range({ prefix: 's/' })
  const revisions = new Set(entries.map(({ modRevision }) => modRevision))
  return entries.length > SERVICES && written.every(({ revision }) => revisions.has(revision))
}

for (const flags of [[], ['--initial-split-keys=s/9']])
  t.test(
    `shared lists show every earlier write, and only to those who may read them ${flags.join()}`,
    async t => {
      const endpoints = await started(t, flags)
      await using db = await connect({ endpoints, auth: ROOT, ...PATIENT })
      await atOnce(SERVICES, at => db.put(`s/${at}`, VALUE.subarray(0, 200)))
      await db.users.addRole('root')
      await db.users.add('root', { password: ROOT.password, roles: ['root'] })
      await db.users.add('guest', { password: ROOT.password })
      await db.users.enable()
      await using root = await connect({ endpoints, auth: ROOT, ...PATIENT })
      await using guest = await connect({ endpoints, auth: { ...ROOT, username: 'guest' }, ...PATIENT })
      const lanes = atOnce(100, async at => [
        await writesAndLists(root, at),
        await guest.range({ prefix: 's/' }).then(
          () => false,
          (error: Error) => error.message.includes('permission denied'),
        ),
        await writesAndLists(root, at),
      ])
      t.strictSame(new Set((await lanes).map(String)), new Set(['true,true,true']))
    },
  )
