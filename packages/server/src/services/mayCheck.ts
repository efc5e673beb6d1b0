import { BlockList, isIP } from 'node:net'
import { accepted, rejected, type Parsed } from '../config/flag.js'
import type { Network } from '../config/validateServices.js'

/** By what it is decided where services are checked. */
export interface CheckRules {
  readonly allow: BlockList
  /** Null: everywhere else, too. */
  readonly only: BlockList | null
  /** Where members of this cluster listen, as `placeOf` writes it. */
  readonly members: ReadonlySet<string>
}

/** Where checks would reach the server itself, or what only it may ask: anybody who can register a service decides where they go. */
const REFUSED: readonly (readonly [why: string, networks: readonly string[]])[] = [
  ['a loopback address', ['127.0.0.0/8', '::1/128']],
  [
    'a cloud metadata address',
    [
      '169.254.169.254/32',
      '169.254.170.0/24',
      '100.100.100.200/32',
      '168.63.129.16/32',
      '192.0.0.192/32',
      'fd00:ec2::/32',
      'fd20:ce::254/128',
    ],
  ],
  ['a link-local address', ['169.254.0.0/16', 'fe80::/10']],
  ['no address of a machine', ['0.0.0.0/8', '::/128', '240.0.0.0/4', 'fec0::/10']],
  ['a multicast address', ['224.0.0.0/4', 'ff00::/8']],
]

export function blockList(networks: readonly Network[]): BlockList {
  const list = new BlockList()
  for (const { address, bits } of networks) list.addSubnet(address, bits, familyOf(address))
  return list
}

const familyOf = (address: string): 'ipv4' | 'ipv6' => (isIP(address) === 4 ? 'ipv4' : 'ipv6')

const REFUSED_LISTS = REFUSED.map(([why, networks]) => ({
  why,
  list: blockList(
    networks.map(network => {
      const [address, bits] = network.split('/') as [string, string]
      return { address, bits: Number(bits) }
    }),
  ),
}))

const isIn = (list: BlockList, address: string): boolean => list.check(address, familyOf(address))

/**
 * Whether a service at this IP address and port may be checked: the address as it is to be dialled, or why not. Nothing is asked
 * for that, and nothing is dialled.
 */
export function mayCheck(address: string, port: number, rules: CheckRules): Parsed<string> {
  if (isIP(address) === 0 || address.includes('%')) return rejected(`${address} is not an IP address`)
  const meant = plainAddress(address)
  if (rules.members.has(placeOf(meant, port)))
    return rejected(`${address}:${port} is the address of a member of this cluster`)
  if (rules.only !== null && !isIn(rules.only, meant))
    return rejected(`${address} is not in --service-check-only`)
  if (isIn(rules.allow, meant)) return accepted(address)
  const refused = REFUSED_LISTS.find(({ list }) => isIn(list, meant))
  return refused === undefined
    ? accepted(address)
    : rejected(`${address} is ${refused.why}, and is not in --service-check-allow`)
}

/** The same for every way to write the address. */
export const placeOf = (address: string, port: number): string => `${plainAddress(address)} ${port}`

/** Networks of IPv6 whose addresses stand for one of IPv4, and the group in which that begins. */
const CARRIERS: readonly (readonly [head: string, at: number])[] = [
  ['0:0:0:0:0:ffff:', 6],
  ['0:0:0:0:ffff:0:', 6],
  ['64:ff9b:0:0:0:0:', 6],
  ['2002:', 1],
]
const COMPATIBLE = /^0:0:0:0:0:0:(?!0:[01]$)/

/** The address in its one form: that of IPv4 where one of IPv6 only carries it. */
export function plainAddress(address: string): string {
  if (isIP(address) !== 6) return address
  const groups = groupsOf(address)
  const text = groups.join(':')
  const at = COMPATIBLE.test(text) ? 6 : CARRIERS.find(([head]) => text.startsWith(head))?.[1]
  if (at === undefined) return text
  return groups
    .slice(at, at + 2)
    .map(group => Number.parseInt(group, 16))
    .flatMap(value => [value >> 8, value & 0xff])
    .join('.')
}

/** The eight groups of an IPv6 address. */
export function groupsOf(address: string): readonly string[] {
  const [head = '', tail] = new URL(`http://[${address}]`).hostname.slice(1, -1).split('::')
  const before = head === '' ? [] : head.split(':')
  const behind = tail === undefined || tail === '' ? [] : tail.split(':')
  return [...before, ...Array<string>(8 - before.length - behind.length).fill('0'), ...behind]
}
