import { isIP } from 'node:net'
import { SERVICE_NAME } from '@kvorum/model'
import { groupsOf } from '../services/mayCheck.js'

/** What a name in DNS stands for. */
export type Meaning =
  /** The domain itself: the members, for clients. */
  | { readonly kind: 'domain' }
  /** `_etcd-client._tcp`, `_etcd-client-ssl._tcp`, and the same with `server`: where clients and members look for members. */
  | { readonly kind: 'members'; readonly side: 'client' | 'peer'; readonly secure: boolean }
  /** `billing.service` and `_billing._tcp`. */
  | { readonly kind: 'service'; readonly service: string }
  /** `0a000007.addr`, for records that have to name a host where there is only an address. */
  | { readonly kind: 'address'; readonly address: string }
  /** There are names below it, and nothing at it. */
  | { readonly kind: 'folder' }
  | { readonly kind: 'nothing' }
  /** Of another domain. */
  | { readonly kind: 'foreign' }

const FOLDERS: ReadonlySet<string> = new Set(['service', 'addr', '_tcp'])
const MEMBERS = /^_etcd-(client|server)(-ssl)?$/

/** `domain`: in small letters, as all names mean the same in any letter case. */
export function meaningOf(name: string, domain: string): Meaning {
  const lower = name.toLowerCase()
  if (lower === domain) return { kind: 'domain' }
  if (!lower.endsWith(`.${domain}`)) return { kind: 'foreign' }
  const [label = '', folder, ...more] = lower.slice(0, -domain.length - 1).split('.')
  if (folder === undefined) return { kind: FOLDERS.has(label) ? 'folder' : 'nothing' }
  if (more.length > 0) return { kind: 'nothing' }
  if (folder === 'service') return serviceNamed(label)
  if (folder === 'addr') {
    const address = addressIn(label)
    return address === null ? { kind: 'nothing' } : { kind: 'address', address }
  }
  if (folder !== '_tcp' || !label.startsWith('_')) return { kind: 'nothing' }
  const [, side, secure] = MEMBERS.exec(label) ?? []
  if (side === undefined) return serviceNamed(label.slice(1))
  return { kind: 'members', side: side === 'client' ? 'client' : 'peer', secure: secure !== undefined }
}

const serviceNamed = (service: string): Meaning =>
  SERVICE_NAME.test(service) ? { kind: 'service', service } : { kind: 'nothing' }

/** The name that has this IP address. */
export const nameOfAddress = (address: string, domain: string): string => `${hexOf(address)}.addr.${domain}`

const hexOf = (address: string): string =>
  isIP(address) === 4
    ? address
        .split('.')
        .map(part => Number(part).toString(16).padStart(2, '0'))
        .join('')
    : groupsOf(address)
        .map(group => group.padStart(4, '0'))
        .join('')

function addressIn(label: string): string | null {
  if (/^[0-9a-f]{8}$/.test(label))
    return [0, 2, 4, 6].map(at => Number.parseInt(label.slice(at, at + 2), 16)).join('.')
  return /^[0-9a-f]{32}$/.test(label) ? label.match(/.{4}/g)!.join(':') : null
}
