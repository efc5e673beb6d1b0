import type { pb } from '@kvorum/protocol'
import type { Connection } from '../connection.js'
import { listShards } from '../commands/shardNames.js'
import { placedShards } from '../commands/statusNotes.js'
import { connectOptions, endpointsOf, type GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import type { MemberView, Status, View } from './view.js'

/** Who says nothing for so long is shown as silent, and holds nobody up. */
const ANSWER_MS = 1000

interface Heard {
  readonly endpoint: string
  readonly status: Status | null
  readonly reason: string
  readonly tookMs: number
}

/** Looks at a cluster again and again; remembers its members, for when none of them tells who they are. */
export class Observer {
  readonly #io: Io
  readonly #globals: GlobalValues
  #members: readonly pb.Member[] = []
  #answering: readonly string[] = []

  /** `io` should keep the connections that it opens. */
  constructor(io: Io, globals: GlobalValues) {
    this.#io = io
    this.#globals = {
      ...globals,
      'dial-timeout': Math.min(globals['dial-timeout'], ANSWER_MS),
      'command-timeout': Math.min(globals['command-timeout'], ANSWER_MS),
    }
  }

  /** Takes little more than a second, and never rejects. */
  async look(): Promise<View> {
    const given = endpointsOf(this.#globals)
    const told = this.#members.flatMap(({ clientURLs }) => clientURLs)
    const asked = this.#sources(given)
    const [members, shards, ...heard] = await Promise.all([
      this.#ask(asked, connection =>
        connection.call('etcdserverpb.Cluster/MemberList', { linearizable: false }),
      ),
      this.#ask(asked, listShards),
      ...[...new Set([...given, ...told])].map(endpoint => this.#hear(endpoint)),
    ])
    this.#answering = heard.filter(({ status }) => status !== null).map(({ endpoint }) => endpoint)
    const isNew = this.#members.length === 0 && members.value !== null
    if (members.value !== null) this.#members = members.value.members
    // Only now it is known whom to ask.
    if (isNew && this.#members.length > 0) return this.look()
    // The full list waits two seconds for a shard without a leader, which is when it is needed most.
    const list =
      shards.value ?? (members.value === null ? null : (await this.#ask(asked, placedShards)).value)
    if (list !== null) return { members: viewsOf(this.#members, heard), shards: list, shardsProblem: '' }
    const shardsProblem = /unimplemented|unknown (service|method)/i.test(shards.reason) ? '' : shards.reason
    return { members: viewsOf(this.#members, heard), shards: null, shardsProblem }
  }

  /** Whom to ask about the cluster: the other members stand in while all given ones are silent. */
  #sources(given: readonly string[]): readonly string[] {
    const answering = this.#answering
    return answering.length === 0 || answering.some(each => given.includes(each)) ? given : answering
  }

  async #hear(endpoint: string): Promise<Heard> {
    const begun = this.#io.now()
    const answer = await this.#ask([endpoint], connection =>
      connection.call('etcdserverpb.Maintenance/Status', {}),
    )
    return { endpoint, status: answer.value, reason: answer.reason, tookMs: this.#io.now() - begun }
  }

  #ask<Value>(
    endpoints: readonly string[],
    question: (connection: Connection) => Promise<Value>,
  ): Promise<{ readonly value: Value | null; readonly reason: string }> {
    return new Promise(resolve => {
      const late = setTimeout(() => resolve({ value: null, reason: 'no answer within 1 s' }), ANSWER_MS)
      const asked = async (): Promise<Value> =>
        question(await this.#io.connect(connectOptions(this.#globals, [...endpoints])))
      asked()
        .then(
          value => resolve({ value, reason: '' }),
          (error: unknown) => resolve({ value: null, reason: reasonIn(error) }),
        )
        .finally(() => clearTimeout(late))
    })
  }
}

/** Without the address, which has a place of its own. */
const reasonIn = (error: unknown): string =>
  (error instanceof Error ? error.message : String(error)).replace(
    /^no server can be reached \((?:\S+: )?([\s\S]*)\)$/,
    '$1',
  )

/** A member answers where it can be reached from here, which need not be what it advertises. */
function viewsOf(members: readonly pb.Member[], heard: readonly Heard[]): MemberView[] {
  if (members.length === 0) return heard.map(each => ({ ...each, name: each.endpoint }))
  return members.map(({ ID, name, clientURLs }) => {
    const known = name === '' ? BigInt.asUintN(64, ID).toString(16) : name
    const found =
      heard.find(({ status }) => status?.header?.member_id === ID) ??
      heard.find(({ endpoint, status }) => status === null && clientURLs.includes(endpoint))
    return found === undefined
      ? { name: known, endpoint: '', status: null, reason: whyUnheard(clientURLs), tookMs: 0 }
      : { ...found, name: known }
  })
}

const whyUnheard = (clientURLs: readonly string[]): string =>
  clientURLs.length === 0
    ? 'it has not been started'
    : `another member answers at ${clientURLs.join(', ')}; add its own address to --endpoints`
