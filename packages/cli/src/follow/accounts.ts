import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { hasCode, unless } from './failures.js'
import type { Pair } from './side.js'

/** How users, roles and authentication differ, a sentence each. Passwords cannot be read, so they are not compared. */
export async function accountDifferences(pair: Pair): Promise<string[]> {
  const [source, destination] = await Promise.all([accountsOf(pair.source), accountsOf(pair.destination)])
  const found = [...new Set([...source.keys(), ...destination.keys()])].flatMap(name => {
    if (!destination.has(name)) return [`${name} exists only in the source`]
    if (!source.has(name)) return [`${name} exists only in the destination`]
    return source.get(name) === destination.get(name) ? [] : [`${name} has different permissions`]
  })
  const isOn = await needsLogin(pair.source)
  if (isOn !== (await needsLogin(pair.destination)))
    found.push(`authentication is enabled only in the ${isOn ? 'source' : 'destination'}`)
  return found
}

const permissionText = ({ permType, key, range_end: end }: pb.Permission): string =>
  `${permType} ${Buffer.from(key).toString('hex')} ${Buffer.from(end).toString('hex')}`

const setText = (items: readonly string[]): string => JSON.stringify([...new Set(items)].sort())

async function accountsOf(cluster: Connection): Promise<Map<string, string>> {
  const accounts = new Map<string, string>()
  for (const name of (await cluster.call('etcdserverpb.Auth/UserList', {})).users) {
    const user = await unless(cluster.call('etcdserverpb.Auth/UserGet', { name }), 'ERR_KV_USER_NOT_FOUND')
    if (user !== null) accounts.set(`user ${name}`, setText(user.roles))
  }
  for (const role of (await cluster.call('etcdserverpb.Auth/RoleList', {})).roles) {
    // root may do everything, and releases of etcd list that in different ways.
    if (role === 'root') continue
    const found = await unless(cluster.call('etcdserverpb.Auth/RoleGet', { role }), 'ERR_KV_ROLE_NOT_FOUND')
    if (found !== null) accounts.set(`role ${role}`, setText(found.perm.map(permissionText)))
  }
  return accounts
}

async function needsLogin(cluster: Connection): Promise<boolean> {
  const status = await unless(cluster.call('etcdserverpb.Auth/AuthStatus', {}), 'ERR_KV_UNIMPLEMENTED')
  if (status !== null) return status.enabled
  // etcd 3.4 only tells by the way it refuses a login without a name.
  try {
    await unless(cluster.call('etcdserverpb.Auth/Authenticate', {}), 'ERR_KV_AUTH_FAILED')
    return true
  } catch (error) {
    if (hasCode(error, 'ERR_KV_AUTH_NOT_ENABLED')) return false
    throw error
  }
}
