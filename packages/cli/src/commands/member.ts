import type { RawResponse } from '@kvorum/client'
import type { pb } from '@kvorum/protocol'
import { defineClientCommand, type Command } from '../command.js'
import { DONE, FAILED } from '../exitStatus.js'
import type { Connection } from '../connection.js'
import { askEndpoint, askEvery, clientUrls } from '../everyEndpoint.js'
import { Explained } from '../explained.js'
import { choice, text, toggle } from '../flag.js'
import { printAnswer } from '../format/answer.js'
import { toHexIdJsonText, toJsonText } from '../format/json.js'
import { createPrinter, printHeaderFields, type Printer } from '../format/printer.js'
import { endpointsOf } from '../globals.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { withConnection } from '../session.js'
import { confirmRemoval } from './riskyRemoval.js'
import { findMember, parseMember } from './shardNames.js'
import { examineShards, isWithoutMajority } from './shardState.js'

const NO_FLAGS = {} as const
const PEER_URLS = {
  'peer-urls': text('urls', 'Peer URLs of the member, separated by commas.'),
} as const

const hex = (id: bigint): string => BigInt.asUintN(64, id).toString(16)

function parseMemberId(given: string): Parsed<bigint> {
  return /^[0-9a-f]{1,16}$/i.test(given)
    ? accepted(BigInt(`0x${given}`))
    : rejected(`"${given}" is not a member id, in hexadecimal`)
}

const urlsIn = (given: string): string[] => given.split(',').filter(url => url !== '')

const clusterOf = (header: pb.ResponseHeader | null): string => hex(header?.cluster_id ?? 0n)

type Change = 'MemberAdd' | 'MemberRemove' | 'MemberUpdate' | 'MemberPromote'

const jsonOf = (out: Printer, response: unknown): string =>
  out.hex ? toHexIdJsonText(response) : toJsonText(response)

/** One line of the simple form, or the whole answer in another. */
const printChange = <Name extends Change>(
  out: Printer,
  change: Name,
  response: RawResponse<`etcdserverpb.Cluster/${Name}`>,
  line: string,
): void =>
  printAnswer(out, `etcdserverpb.Cluster/${change}`, response, {
    json: () => jsonOf(out, response),
    fields: () => printHeaderFields(out, response.header),
    simple: () => out.line(line),
  })

const LIST_FLAGS = {
  consistency: choice(
    { l: 'l', s: 's' },
    'l',
    'l: linearizable. s: as one member knows it; works without a leader.',
  ),
} as const

const list = defineClientCommand<typeof LIST_FLAGS, { readonly linearizable: boolean }>({
  name: 'member list',
  usage: '[flags]',
  summary: 'Lists the members of the cluster.',
  details:
    'Simple output: id, status, name, peer URLs, client URLs, is learner; and the zone, if a member is in one.',
  flags: LIST_FLAGS,
  formats: ['simple', 'json', 'fields', 'table', 'protobuf'],
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => accepted({ linearizable: flags.consistency === 'l' }),
  run: (io, globals, request) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Cluster/MemberList', request)
      const out = createPrinter(io, globals)
      const hasZones = response.members.some(({ zone }) => zone !== '')
      const rows = response.members.map(member => [...rowOf(member), ...(hasZones ? [member.zone] : [])])
      printAnswer(out, 'etcdserverpb.Cluster/MemberList', response, {
        json: () => jsonOf(out, response),
        table: () => ({ head: hasZones ? [...TITLES, 'ZONE'] : TITLES, rows }),
        fields: () => printMemberFields(out, response),
        simple: () => rows.forEach(row => out.line(row.join(', '))),
      })
    }),
})

const TITLES = ['ID', 'STATUS', 'NAME', 'PEER ADDRS', 'CLIENT ADDRS', 'IS LEARNER']

const rowOf = ({ ID, name, peerURLs, clientURLs, isLearner }: pb.Member): string[] => [
  hex(ID),
  name === '' ? 'unstarted' : 'started',
  name,
  peerURLs.join(','),
  clientURLs.join(','),
  String(isLearner),
]

function printMemberFields(out: Printer, { header, members }: pb.MemberListResponse): void {
  printHeaderFields(out, header)
  for (const { ID, name, peerURLs, clientURLs, isLearner, zone } of members) {
    out.field('ID', ID)
    out.field('Name', Buffer.from(name))
    for (const url of peerURLs) out.field('PeerURL', Buffer.from(url))
    for (const url of clientURLs) out.field('ClientURL', Buffer.from(url))
    out.field('IsLearner', isLearner)
    if (zone !== '') out.field('Zone', Buffer.from(zone))
    out.line('')
  }
}

const isUnhealthy = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && error.code === 'ERR_KV_UNHEALTHY'

const WHILE_ONE_IS_DOWN =
  'No member can be added while a voting member is down; kvorum doctor shows which one.'

/** What to do before a member can be added. The list of shards only refines the advice, so it may fail. */
async function adviceWhileDown(connection: Connection): Promise<string> {
  const known = await examineShards(connection).catch(() => null)
  return known?.shards.some(shard => isWithoutMajority(known, shard)) === true
    ? `${WHILE_ONE_IS_DOWN} At least one shard has no majority, and new members cannot restore it. ` +
        'If the member is lost too, see kvorum recover --help. Otherwise start it'
    : `${WHILE_ONE_IS_DOWN} Start it, or remove it if it is lost`
}

const ADD_FLAGS = {
  ...PEER_URLS,
  learner: toggle('Add the member as a learner, which has no vote until you promote it.'),
}

const add = defineClientCommand<typeof ADD_FLAGS, { name: string; peerURLs: string[]; isLearner: boolean }>({
  name: 'member add',
  usage: '<name> --peer-urls=<urls> [flags]',
  summary: 'Adds a member, and prints the flags to start it with.',
  flags: ADD_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [name = ''], flags }) => {
    const peerURLs = urlsIn(flags['peer-urls'])
    return peerURLs.length === 0
      ? rejected('--peer-urls is needed')
      : accepted({ name, peerURLs, isLearner: flags.learner })
  },
  run: (io, globals, { name, ...request }) =>
    withConnection(io, globals, async connection => {
      const response = await connection
        .call('etcdserverpb.Cluster/MemberAdd', request)
        .catch(async (error: unknown) => {
          throw isUnhealthy(error)
            ? new Explained(error, `${await adviceWhileDown(connection)}, then try again.`)
            : error
        })
      const id = response.member?.ID ?? 0n
      const out = createPrinter(io, globals)
      printChange(
        out,
        'MemberAdd',
        response,
        `Member ${hex(id)} added to cluster ${clusterOf(response.header)}`,
      )
      if (out.format === 'simple') printStart(out, name, response)
    }),
})

/** As environment, like etcdctl, and as a command line. */
function printStart(out: Printer, name: string, { member, members }: pb.MemberAddResponse): void {
  const own = member?.peerURLs ?? []
  const initial = members
    .flatMap(({ ID, name: known, peerURLs }) =>
      peerURLs.map(url => `${ID === member?.ID ? name : known === '' ? hex(ID) : known}=${url}`),
    )
    .join()
  out.line('')
  out.line(`ETCD_NAME="${name}"`)
  out.line(`ETCD_INITIAL_CLUSTER="${initial}"`)
  out.line(`ETCD_INITIAL_ADVERTISE_PEER_URLS="${own.join()}"`)
  out.line('ETCD_INITIAL_CLUSTER_STATE="existing"')
  out.line('')
  out.line(
    `kvorum server --name=${name} --data-dir=<empty directory> --initial-advertise-peer-urls=${own.join()} ` +
      `--listen-peer-urls=${own.join()} --initial-cluster=${initial} --initial-cluster-state=existing`,
  )
}

const byId = (
  verb: 'remove' | 'promote',
  summary: string,
  change: 'MemberRemove' | 'MemberPromote',
  done: (id: string, cluster: string) => string,
): Command =>
  defineClientCommand<typeof NO_FLAGS, bigint>({
    name: `member ${verb}`,
    usage: '<member id>',
    summary,
    flags: NO_FLAGS,
    rest: { least: 1, most: 1 },
    prepare: ({ rest: [id = ''] }) => parseMemberId(id),
    run: (io, globals, ID) =>
      withConnection(io, globals, async connection => {
        if (verb === 'remove') await confirmRemoval(io, connection, ID)
        const response = await connection.call(`etcdserverpb.Cluster/${change}`, { ID })
        const line = done(hex(ID), clusterOf(response.header))
        printChange(createPrinter(io, globals), change, response, line)
      }),
  })

const remove = byId(
  'remove',
  'Removes a member permanently; its process exits.',
  'MemberRemove',
  (id, cluster) => `Member ${id} removed from cluster ${cluster}`,
)

const promote = byId(
  'promote',
  'Turns a learner that has caught up into a voting member.',
  'MemberPromote',
  (id, cluster) => `Member ${id} promoted in cluster ${cluster}`,
)

const update = defineClientCommand<typeof PEER_URLS, { ID: bigint; peerURLs: string[] }>({
  name: 'member update',
  usage: '<member id> --peer-urls=<urls>',
  summary: 'Changes the peer URLs of a member.',
  flags: PEER_URLS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [given = ''], flags }) => {
    const id = parseMemberId(given)
    const peerURLs = urlsIn(flags['peer-urls'])
    if (!id.ok) return id
    return peerURLs.length === 0 ? rejected('--peer-urls is needed') : accepted({ ID: id.value, peerURLs })
  },
  run: (io, globals, request) =>
    withConnection(io, globals, async connection => {
      const response = await connection.call('etcdserverpb.Cluster/MemberUpdate', request)
      const line = `Member ${hex(request.ID)} updated in cluster ${clusterOf(response.header)}`
      printChange(createPrinter(io, globals), 'MemberUpdate', response, line)
    }),
})

const replace = defineClientCommand<typeof NO_FLAGS, string>({
  name: 'member replace',
  usage: '<name or member id>',
  summary: 'Replaces a lost member, and prints the flags to start the new one with.',
  details:
    'For a member whose data directory was lost. Send this to a healthy member, then start the new one with an empty\n' +
    'directory and the printed flags. If the old member was removed but the new one was not added, finish with\n' +
    '`kvorum member add` and the URLs of the lost member.',
  flags: NO_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [name = ''] }) => parseMember(name),
  run: (io, globals, name) =>
    withConnection(io, globals, async connection => {
      const { members } = await connection.call('etcdserverpb.Cluster/MemberList', { linearizable: true })
      const lost = findMember(members, ({ ID }) => ID, name)
      if (lost === undefined) {
        io.say(`Error: there is no member "${name}". kvorum member list shows all members.`)
        return FAILED
      }
      await confirmRemoval(io, connection, lost.ID)
      const newName = lost.name === '' ? name : lost.name
      await connection.call('etcdserverpb.Cluster/MemberRemove', { ID: lost.ID }).catch((error: unknown) => {
        throw mayHaveApplied(error) ? new Explained(error, afterUnsureRemoval(lost, newName)) : error
      })
      const added = connection.call('etcdserverpb.Cluster/MemberAdd', {
        peerURLs: lost.peerURLs,
        isLearner: lost.isLearner,
      })
      const response = await added.catch(async (error: unknown) => {
        if (mayHaveApplied(error)) throw new Explained(error, afterUnsureAddition(lost, newName))
        const advice = isUnhealthy(error) ? await adviceWhileDown(connection) : 'Fix the cause'
        throw new Explained(error, afterRefusedAddition(lost, newName, advice))
      })
      const out = createPrinter(io, globals)
      const id = hex(response.member?.ID ?? 0n)
      printChange(out, 'MemberAdd', response, `Member ${hex(lost.ID)} replaced by member ${id}`)
      if (out.format === 'simple') printStart(out, newName, response)
      return DONE
    }),
})

const mayHaveApplied = (error: unknown): boolean =>
  error instanceof Error && 'outcome' in error && (error.outcome === 'unknown' || error.outcome === 'applied')

/** Once a member is removed, the cluster no longer knows its URLs. */
const addAgain = ({ peerURLs, isLearner }: pb.Member, name: string): string =>
  `kvorum member add ${name} --peer-urls=${peerURLs.join()}${isLearner ? ' --learner' : ''}`

const afterUnsureRemoval = (lost: pb.Member, name: string): string =>
  `Member ${hex(lost.ID)} may have been removed. If kvorum member list still shows it, repeat this command. ` +
  `Otherwise run: ${addAgain(lost, name)}`

const afterUnsureAddition = (lost: pb.Member, name: string): string =>
  `Member ${hex(lost.ID)} was removed, and the new member may have been added. If kvorum member list shows an unstarted ` +
  `member at ${lost.peerURLs.join()}, start it with --initial-cluster-state=existing. Otherwise run: ${addAgain(lost, name)}`

const afterRefusedAddition = (lost: pb.Member, name: string, advice: string): string =>
  `Member ${hex(lost.ID)} was removed, but the new member was not added. ` +
  `${advice}, then run: ${addAgain(lost, name)}`

const moveLeader = defineClientCommand<typeof NO_FLAGS, bigint>({
  name: 'move-leader',
  usage: '<member id>',
  summary: 'Moves the leadership to another voting member.',
  flags: NO_FLAGS,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [id = ''] }) => parseMemberId(id),
  run: async (io, globals, to) => {
    const endpoints = new Set([...endpointsOf(globals), ...(await clientUrls(io, globals))])
    const answers = await askEvery(io, globals, [...endpoints], leaderAt)
    const leads = answers.find(answer => answer.ok && answer.value !== null)
    if (leads === undefined) {
      io.say('Error: no leader among the members that can be reached.')
      return FAILED
    }
    const done = await askEndpoint(io, globals, leads.endpoint, async connection => {
      const leader = await leaderAt(connection)
      await connection.call('etcdserverpb.Maintenance/MoveLeader', { targetID: to })
      return leader
    })
    if (!done.ok) throw new Error(done.reason)
    createPrinter(io, globals).line(`Leadership transferred from ${hex(done.value ?? 0n)} to ${hex(to)}`)
    return DONE
  },
})

/** Its id if it leads; null if it does not. */
async function leaderAt(connection: Connection): Promise<bigint | null> {
  const { header, leader } = await connection.call('etcdserverpb.Maintenance/Status', {})
  return leader !== 0n && leader === header?.member_id ? leader : null
}

export const memberCommands: readonly Command[] = [list, add, remove, update, promote, replace, moveLeader]
