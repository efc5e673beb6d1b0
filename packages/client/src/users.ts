import { pb, type Init } from '@kvorum/protocol'
import { isRecord, textOf } from './arguments.js'
import { callWith, type Channel } from './channel.js'
import { invalid } from './error.js'
import { requestKeys, type Keys } from './keys.js'
import { METHODS, type Method } from './method.js'
import { shown } from './numbers.js'
import { oneOf } from './operations.js'
import type { CallOptions } from './options.js'
import type { CallKind } from './classify.js'

export type Access = 'read' | 'write' | 'readwrite'

const ACCESS = {
  read: pb.PermissionType.READ,
  write: pb.PermissionType.WRITE,
  readwrite: pb.PermissionType.READWRITE,
} as const

/**
 * Access to a range of keys. An empty `end` means only `key`; an `end` of one zero byte means all keys from `key`
 * onward.
 */
export interface Permission {
  readonly access: Access
  readonly key: Uint8Array
  readonly end: Uint8Array
}

export interface AddUserOptions extends CallOptions {
  /** Without a password, the user can only log in with a certificate or a signed token. */
  readonly password?: string
  readonly roles?: readonly string[]
}

/**
 * Manages users and roles. Permissions are enforced only after `enable`, which requires a user `root` with the role
 * `root`. From then on, clients must log in with the `auth` option.
 */
export class Users {
  readonly #channel: Channel

  /** @internal */
  constructor(channel: Channel) {
    this.#channel = channel
  }

  async enable(options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.authEnable, {}, 'write', options)
  }

  async disable(options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.authDisable, {}, 'write', options)
  }

  /**
   * Whether authentication is enabled. Rejects with ERR_KV_UNIMPLEMENTED on etcd 3.4, which does not support this call.
   */
  async enabled(options: CallOptions = {}): Promise<boolean> {
    return (await this.#call(METHODS.authStatus, {}, 'read', options)).enabled
  }

  /** Creates a user, then grants each of `roles`. This is not atomic: if a grant fails, the user still exists. */
  async add(name: string, options: AddUserOptions = {}): Promise<void> {
    if (!isRecord(options))
      throw invalid(`the options of a user must be an object, such as { password }, not ${shown(options)}`)
    const { password, roles = [], ...others } = options
    if (!Array.isArray(roles)) throw invalid(`roles must be an array of names, not ${shown(roles)}`)
    // Checked before the user is created.
    const granted = Array.from(roles, roleName)
    // Sent as the empty password, null would let anybody log in.
    const hasNone = password === undefined || password === null
    const request = {
      name: userName(name),
      password: hasNone ? '' : passwordOf(password),
      options: { no_password: hasNone },
    }
    await this.#call(METHODS.userAdd, request, 'write', others)
    for (const role of granted) await this.grant(name, role, others)
  }

  async list(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#call(METHODS.userList, {}, 'read', options)).users
  }

  /** The roles of a user. */
  async rolesOf(name: string, options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#call(METHODS.userGet, { name: userName(name) }, 'read', options)).roles
  }

  async remove(name: string, options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.userDelete, { name: userName(name) }, 'write', options)
  }

  async setPassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    const request = { name: userName(name), password: passwordOf(password) }
    await this.#call(METHODS.userChangePassword, request, 'write', options)
  }

  async grant(name: string, role: string, options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.userGrantRole, { user: userName(name), role: roleName(role) }, 'write', options)
  }

  async revoke(name: string, role: string, options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.userRevokeRole, { name: userName(name), role: roleName(role) }, 'write', options)
  }

  async addRole(name: string, options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.roleAdd, { name: roleName(name) }, 'write', options)
  }

  async roles(options: CallOptions = {}): Promise<readonly string[]> {
    return (await this.#call(METHODS.roleList, {}, 'read', options)).roles
  }

  /** The permissions of a role. */
  async role(name: string, options: CallOptions = {}): Promise<readonly Permission[]> {
    const { perm } = await this.#call(METHODS.roleGet, { role: roleName(name) }, 'read', options)
    return perm.map(({ permType, key, range_end: end }) => ({
      access: accessOf(permType),
      key: new Uint8Array(key),
      end: new Uint8Array(end),
    }))
  }

  async removeRole(name: string, options: CallOptions = {}): Promise<void> {
    await this.#call(METHODS.roleDelete, { role: roleName(name) }, 'write', options)
  }

  /** Grants a role access to `keys`. */
  async allow(role: string, access: Access, keys: Keys, options: CallOptions = {}): Promise<void> {
    const perm = { permType: oneOf('access', ACCESS, access), ...requestKeys(keys) }
    await this.#call(METHODS.roleGrantPermission, { name: roleName(role), perm }, 'write', options)
  }

  /** Revokes a permission from a role. `keys` must match the granted range exactly; a subset cannot be revoked. */
  async forbid(role: string, keys: Keys, options: CallOptions = {}): Promise<void> {
    const request = { role: roleName(role), ...requestKeys(keys) }
    await this.#call(METHODS.roleRevokePermission, request, 'write', options)
  }

  #call<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    kind: CallKind,
    options: CallOptions,
  ): Promise<Response> {
    return callWith(this.#channel, 'call', method, request, kind, options)
  }
}

const userName = (given: string): string => textOf('the name of a user', given)
const roleName = (given: string): string => textOf('the name of a role', given)

/** A missing one would be sent as the empty one, which locks the user out. */
function passwordOf(given: string): string {
  if (typeof given === 'string') return given
  // `shown` would put a numeric password into the message.
  throw invalid(`a password must be text, not ${typeof given === 'number' ? 'a number' : shown(given)}`)
}

const accessOf = (type: number): Access =>
  type === pb.PermissionType.READWRITE ? 'readwrite' : type === pb.PermissionType.WRITE ? 'write' : 'read'
