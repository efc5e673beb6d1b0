import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { connect as connectHttp2 } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { compare, connect, op, type ConnectOptions, type KvorumClient, type RawClient } from '@kvorum/client'
import { holds, until } from '../process/until.js'

/** Something that users do over and over. It cleans up after itself, so nothing should remember it. */
export type Chore = (place: Place, name: string) => Promise<unknown>

export interface Place {
  readonly db: KvorumClient
  readonly raw: RawClient
  readonly options: ConnectOptions
  readonly url: string
  readonly headers: Record<string, string>
  /** Lives as long as the program, like one for its shutdown. */
  readonly signal: AbortSignal
}

async function first<Item>(items: AsyncIterable<Item>): Promise<Item> {
  for await (const item of items) return item
  throw new Error('the stream ended without an item')
}

const fails = (work: Promise<unknown>): Promise<void> =>
  work.then(
    () => Promise.reject(new Error('a call succeeded that should have failed')),
    () => undefined,
  )

export const CLIENT_CHORES: Record<string, Chore> = {
  async keys({ db, signal }, name) {
    await db.put(`a/${name}`, 'v', { signal })
    await db.get(`a/${name}`, { signal })
    await db.get(`a/${name}`, { serializable: true })
    await db.get(`a/${name}`, { maxAgeMs: 500 })
    await first(db.entries({ prefix: 'a/' }, { signal }))
    await db.delete(`a/${name}`)
  },
  async bursts({ db }, name) {
    await db.put(`z/${name}`, Buffer.alloc(200_000))
    await Promise.all(Array.from({ length: 20 }, () => db.range({ prefix: `z/${name}` })))
    await db.delete(`z/${name}`)
  },
  async transactions({ db, signal }, name) {
    await db.txn().if(compare.missing(name)).do(op.put('a/shared', name), op.put('z/shared', name)).commit()
    await db.transact(async tx => tx.put('z/copy', String((await tx.get(`a/${name}`)) === null)), { signal })
  },
  async failures({ db }, name) {
    await fails(db.get(name, { revision: 2 ** 40 }))
    await fails(db.put(`z/${name}`, 'v', { lease: 7n }))
    const abort = new AbortController()
    const read = db.get(name, { signal: abort.signal })
    setImmediate(() => abort.abort())
    await Promise.allSettled([read])
  },
  async watches({ db, signal }, name) {
    const { revision } = await db.put('z/watched', name)
    await first(db.watch('z/watched', { from: revision, signal }))
    await first(db.watch({ prefix: '' }, { from: revision, signal }))
    await first(db.view({ prefix: name }, { signal }))
  },
  async leases({ db }, name) {
    await using lease = await db.lease(3_600)
    await db.put(`z/${name}`, 'v', { lease })
    await db.leaseTimes(lease.id, { keys: true })
  },
  async renewals({ raw, db }) {
    await using lease = await db.lease(600)
    const stream = await raw.stream('etcdserverpb.Lease/LeaseKeepAlive')
    stream.send({ ID: lease.id })
    await first(stream)
  },
  async locks({ db, signal }, name) {
    await using lock = await db.lock(`locks/${name}`, { signal, ttl: 600 })
    await db.fenced(lock).put('z/fenced', name)
    const abort = new AbortController()
    const second = fails(db.lock(`locks/${name}`, { signal: abort.signal, ttl: 600 }))
    await holds('a second in line', async () => (await db.count({ prefix: `locks/${name}/` })) === 2)
    abort.abort()
    await second
  },
  async elections({ db, signal }, name) {
    await using leadership = await db.campaign(`elections/${name}`, 'me', { signal })
    await leadership.proclaim('still me')
    await first(db.leaders(`elections/${name}`, { signal }))
  },
  async queues({ db, signal }, name) {
    await using queue = db.queue(`queues/${name}`)
    const [job] = await Promise.all([queue.take({ signal }), queue.add('job')])
    await job.done()
  },
  async services({ db, signal }, name) {
    await using _registration = await db.register(name, { address: '127.0.0.1:1' })
    await first(db.instances(name, { signal }))
  },
  async clients({ options, signal }, name) {
    await using db = await connect({ ...options, signal })
    await db.put('z/visitor', name)
    await db.watch(name).started
  },
}

async function send({ url, headers }: Place, method: string, path: string, body?: string): Promise<number> {
  const response = await fetch(url + path, { method, headers, ...(body === undefined ? {} : { body }) })
  await response.arrayBuffer()
  return response.status
}

async function succeeds(...request: Parameters<typeof send>): Promise<void> {
  const status = await send(...request)
  if (status >= 300) throw new Error(`${request[1]} ${request[2]} returned ${status}`)
}

async function hangUp({ url, headers }: Place, path: string): Promise<void> {
  const request = get(url + path, { headers, agent: false })
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  if (response.statusCode !== 200) throw new Error(`GET ${path} returned ${response.statusCode}`)
  await once(response, 'data')
  response.destroy()
}

export const HTTP_CHORES: Record<string, Chore> = {
  async values(place, name) {
    await succeeds(place, 'PUT', `/kv/z/${name}?ttl=2`, 'v')
    await succeeds(place, 'GET', '/kv/z/?prefix&limit=1')
    await send(place, 'GET', `/${name}`)
  },
  async longPolls(place, name) {
    const { revision } = await place.db.put('z/polled', name)
    await succeeds(place, 'GET', `/kv/z/polled?wait=600&after=${revision - 1}`)
  },
  async eventStreams(place, name) {
    await hangUp(place, `/kv/${name}?watch`)
    await hangUp(place, `/services/${name}?watch`)
  },
  async instances(place, name) {
    const instance = { address: new URL(place.url).host, check: { kind: 'tcp' } }
    await succeeds(place, 'PUT', `/services/${name}/one?ttl=2`, JSON.stringify(instance))
    await succeeds(place, 'GET', `/services/${name}`)
  },
  async monitoring(place) {
    for (const path of ['/health', '/metrics', '/cluster']) await succeeds(place, 'GET', path)
  },
  async gateway({ url, headers }, name) {
    const body = JSON.stringify({ create_request: { key: btoa(name) } })
    const response = await fetch(`${url}/v3/watch`, { method: 'POST', headers, body })
    if (!response.ok) throw new Error(`the watch returned ${response.status}`)
    await first(response.body!)
  },
  async serverLocks(place, name) {
    await using holder = await place.db.lease(600)
    await using waiter = await place.db.lease(600)
    const lock = (id: bigint): Promise<void> =>
      succeeds(place, 'POST', '/v3/lock/lock', JSON.stringify({ name: btoa(name), lease: String(id) }))
    await lock(holder.id)
    const second = lock(waiter.id)
    await holds('a second in line', async () => (await place.db.count({ prefix: `${name}/` })) === 2)
    await Promise.all([second, holder.revoke()])
  },
  async http2({ url, headers }, name) {
    const session = connectHttp2(url)
    await once(session.request({ ':path': `/kv/${name}?watch`, ...headers }), 'data')
    session.destroy()
  },
  async silentConnections({ url }) {
    const { hostname, port } = new URL(url)
    const socket = connectTcp(Number(port), hostname)
    await once(socket, 'connect')
    socket.resetAndDestroy()
  },
}

/** These run one at a time. */
export const OPERATOR_CHORES: Record<string, Chore> = {
  async roles({ db }, name) {
    await db.users.addRole(name)
    await db.users.allow(name, 'read', { prefix: name })
    await db.users.removeRole(name)
  },
  async snapshots({ db, url }) {
    await first(db.snapshot())
    await db.hashKv(url)
  },
  async shards({ raw, db }, name) {
    const steady = (): Promise<readonly { shard: number }[]> =>
      until('steady shards', async () => {
        const { shards } = await raw.call('kvorum.v1.Shard/List', {})
        return shards.every(({ state }) => state === 0) ? shards : null
      })
    await raw.call('kvorum.v1.Shard/Split', { at: Buffer.from(`y/${name}`) })
    const [left, right] = (await steady()).slice(-2)
    const { revision } = await db.txn().do(op.put('a/shared', name), op.put('z/shared', name)).commit()
    await db.put('z/watched', name)
    await first(db.watch({ prefix: '' }, { from: revision }))
    await db.count({ prefix: '' }, { serializable: true })
    await raw.call('kvorum.v1.Shard/Merge', { shard: left!.shard, other: right!.shard })
    await steady()
  },
}
