import type { Queue } from '@kvorum/client'
import { fill } from '../fill.js'
import { Http2Connection } from '../http2/connection.js'
import { HOST } from '../loopback.js'
import {
  grantRequest,
  listRequest,
  lockRequest,
  loginRequest,
  METHOD,
  readLease,
  unlockRequest,
} from '../messages.js'
import { each, PATIENCE_MS, type Crowd, type Load } from './crowd.js'
import { mutex, mutexJoins } from './mutex.js'

const PASSWORD = 'secret'
const JOBS_EACH = 5

const LIST = listRequest(Buffer.from('list/'), Buffer.from('list0'), 0)
const LISTS_IN_FLIGHT = 64
/** As in gRPC's libraries. */
const CONNECT_MS = 20_000

/** Each client connects to a member that is busy with lists. */
const connections: Load = async ({ cluster, connection }) => {
  const busy = connection(0)
  await fill(busy, { prefix: 'list/', keys: 200, valueBytes: 100 })
  const list = async (): Promise<void> => {
    while (!busy.closed) await busy.call(METHOD.range, LIST).catch(() => undefined)
  }
  void Promise.all(each(LISTS_IN_FLIGHT, list))
  return async () => {
    const own = await Http2Connection.connect(HOST, cluster.port(0), CONNECT_MS)
    await own.call(METHOD.status, Buffer.alloc(0), CONNECT_MS).finally(() => own.close())
  }
}

/** All clients log in as the same user. */
const logins: Load = async ({ client, connection }) => {
  const { users } = client(0)
  await users.add('root', { password: PASSWORD })
  await users.grant('root', 'root')
  await users.enable()
  return at => connection(at).call(METHOD.authenticate, loginRequest('root', PASSWORD), PATIENCE_MS)
}

/** Each client takes and releases the same lock, through the server's Lock service. */
const lockService: Load = async ({ connection, size }) => {
  const grants = await Promise.all(
    each(size, at => connection(at).call(METHOD.leaseGrant, grantRequest(600))),
  )
  return async at => {
    const request = lockRequest(Buffer.from('lock'), readLease(grants[at]!))
    const locked = await connection(at).call(METHOD.lock, request, PATIENCE_MS)
    await connection(at).call(METHOD.unlock, unlockRequest(locked), PATIENCE_MS)
  }
}

const patiently = (): { signal: AbortSignal } => ({ signal: AbortSignal.timeout(PATIENCE_MS) })

/** The same with the client library's lock. */
const lockRecipe: Load = ({ client }) =>
  Promise.resolve(async at => (await client(at).lock('lock', patiently())).release())

/** Each client takes and releases one of 20 places. */
const semaphore: Load = ({ client }) =>
  Promise.resolve(async at => (await client(at).semaphore('semaphore', 20, patiently())).release())

async function addJobs({ client, size }: Crowd): Promise<void> {
  const queue = client(0).queue('queue')
  for (let job = 0; job < size * JOBS_EACH; job++) await queue.add(`job ${job}`)
}

async function work({ client }: Crowd, at: number): Promise<void> {
  await using queue = client(at).queue('queue')
  await finishJobs(queue)
}

async function finishJobs(queue: Queue): Promise<void> {
  const options = patiently()
  for (let job = 0; job < JOBS_EACH; job++) await (await queue.take(options)).done()
}

/** Each client takes `JOBS_EACH` jobs from a queue that was filled beforehand. */
const fullQueue: Load = async crowd => {
  await addJobs(crowd)
  return at => work(crowd, at)
}

/** The same, but all use one queue object, like the workers of one process. */
const sharedQueue: Load = async crowd => {
  await addJobs(crowd)
  const queue = crowd.client(0).queue('queue')
  return () => finishJobs(queue)
}

/** The jobs are added while the clients take them. */
const fillingQueue: Load = crowd =>
  Promise.resolve(at => Promise.all([work(crowd, at), at === 0 ? addJobs(crowd) : undefined]))

/** Each client increments the same key once. */
const counter: Load = ({ client }) =>
  Promise.resolve(at =>
    client(at).transact(async tx => {
      tx.put('counter', `${Number((await tx.get('counter'))?.text() ?? 0) + 1}`)
    }, patiently()),
  )

/** "Go mutex" makes the requests of the Mutex in etcd's Go client, and "mutex joins" only the first of them. */
export const LOADS: readonly (readonly [name: string, size: number, load: Load])[] = [
  ['connections', 3_000, connections],
  ['logins', 1_000, logins],
  ['lock service', 2_000, lockService],
  ['lock recipe', 2_000, lockRecipe],
  ['semaphore', 1_000, semaphore],
  ['Go mutex', 2_000, mutex],
  ['mutex joins', 2_000, mutexJoins],
  ['counter', 1_000, counter],
  ['full queue', 100, fullQueue],
  ['shared queue', 100, sharedQueue],
  ['filling queue', 100, fillingQueue],
]
