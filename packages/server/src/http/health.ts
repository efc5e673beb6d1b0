import { performance } from 'node:perf_hooks'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { pointRange, rangeOp, TRUSTED, utf8, type Result } from '@kvorum/model'
import { errorFor } from '@kvorum/protocol'
import type { Edge } from '../edge/edge.js'

/** null: well. Otherwise why not. */
type Check = (edge: Edge) => Promise<string | null>

/** A read of one key, which need not exist, of the keys alone. */
const PROBE = rangeOp(pointRange(utf8('health')), { limit: 1, keysOnly: true })

type Probes = Record<'local' | 'linearizable', Promise<string | null> | null>

const PROBES_OF = new WeakMap<Edge, Probes>()

/** One of each kind at a time: checks that come meanwhile share its answer, so that many that wait cost the store nothing. */
function probe(edge: Edge, serializable: boolean): Promise<string | null> {
  const probes = PROBES_OF.get(edge) ?? { local: null, linearizable: null }
  PROBES_OF.set(edge, probes)
  const kind = serializable ? 'local' : 'linearizable'
  return (probes[kind] ??= readOnce(edge, serializable).finally(() => (probes[kind] = null)))
}

async function readOnce(edge: Edge, serializable: boolean): Promise<string | null> {
  const begun = performance.now()
  const result: Result<unknown> = await edge.node.request(
    { kind: 'read', op: PROBE, serializable, isProbe: serializable, authority: TRUSTED },
    { timeoutMs: edge.limits.requestTimeoutMs },
  )
  const problem = result.ok ? null : errorFor(result.error).message
  const tookMs = Math.round(performance.now() - begun)
  if (tookMs > edge.limits.slowRequestMs)
    edge.logger.warn({ tookMs, serializable, problem }, 'the read of a health check took too long')
  return problem
}

/** By what this node knows, without asking anybody: balancers look every second. */
function whoElseLeads({ node, state }: Edge): string | null {
  const leader = node.leaderNode()
  if (state.leaving) return 'stopping'
  if (leader === node.self) return null
  if (leader === 0n) return 'no leader is known'
  const member = node.members().find(({ id }) => id === leader)
  return `${member?.name || leader.toString(16)} leads`
}

/** Operators and orchestrators stop the next member once this one is ready, so its vote has to count by then. */
function missingVote({ node }: Edge): string | null {
  const { learner, awaitingVote = [] } = node.status()
  if (learner) return 'this node is a learner'
  const [first] = awaitingVote
  return first === undefined ? null : `this member has no vote in group ${first} yet`
}

const CHECKS = {
  serializable_read: edge => probe(edge, true),
  linearizable_read: edge => probe(edge, false),
  data_corruption: edge => {
    const { alarms, groups } = edge.node.status()
    if (alarms.some(({ alarm }) => alarm === 'corrupt')) return Promise.resolve('alarm activated: CORRUPT')
    return Promise.resolve(groups.some(group => group.quarantined) ? 'a replica is quarantined' : null)
  },
  non_learner: edge => Promise.resolve(missingVote(edge)),
  /** The node's own opinion: it has a leader it can reach and its state machine keeps up. */
  caught_up: edge => {
    if (edge.state.leaving) return Promise.resolve('stopping')
    const { ready, problems } = edge.node.status()
    return Promise.resolve(ready ? null : problems.join('; ') || 'not ready')
  },
  leader: edge => Promise.resolve(whoElseLeads(edge)),
} as const satisfies Readonly<Record<string, Check>>

type CheckName = keyof typeof CHECKS

/** By themselves: members that do not lead are as well as the one that does. */
const LEADER_PATH = '/readyz/leader'

/** Alive: this process can answer at all; never a matter of quorum. Ready: send it requests. */
const PATHS: Readonly<Record<string, readonly CheckName[]>> = {
  '/livez': ['serializable_read'],
  '/readyz': ['data_corruption', 'serializable_read', 'linearizable_read', 'non_learner', 'caught_up'],
}

export function addHealth(app: FastifyInstance, edge: Edge): void {
  app.get('/health', (request, reply) => health(edge, request, reply))
  app.get(LEADER_PATH, (request, reply) => checks(edge, LEADER_PATH, ['leader'], request, reply))
  for (const [path, names] of Object.entries(PATHS)) {
    app.get(path, (request, reply) => checks(edge, path, names, request, reply))
    for (const name of names)
      app.get(`${path}/${name}`, (request, reply) => checks(edge, `${path}/${name}`, [name], request, reply))
  }
}

/** Parameters that come once or several times. */
function parameters(request: FastifyRequest, name: string): readonly string[] {
  const value = (request.query as Readonly<Record<string, string | string[] | undefined>>)[name]
  return value === undefined ? [] : [value].flat()
}

const alarmNames = (edge: Edge): string[] =>
  edge.node.status().alarms.map(({ alarm }) => (alarm === 'noSpace' ? 'NOSPACE' : 'CORRUPT'))

async function health(edge: Edge, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> {
  const serializable = parameters(request, 'serializable').includes('true')
  const excluded = new Set(parameters(request, 'exclude'))
  const alarm = alarmNames(edge).find(name => !excluded.has(name))
  let reason = ''
  if (alarm !== undefined) reason = `ALARM ${alarm}`
  else if (!serializable && !edge.leader.known()) reason = 'RAFT NO LEADER'
  else {
    const failed = await probe(edge, serializable)
    if (failed !== null) reason = `RANGE ERROR:${failed}`
  }
  edge.metrics.checked(reason === '')
  return reply
    .code(reason === '' ? 200 : 503)
    .type('application/json')
    .send(JSON.stringify({ health: reason === '' ? 'true' : 'false', reason }))
}

async function checks(
  edge: Edge,
  path: string,
  names: readonly CheckName[],
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<FastifyReply> {
  const excluded = new Set(parameters(request, 'exclude'))
  const verdicts = await Promise.all(
    names.map(async name => ({ name, problem: excluded.has(name) ? null : await CHECKS[name](edge) })),
  )
  const lines = verdicts.map(({ name, problem }) => {
    if (excluded.has(name)) return `[+]${name} excluded: ok`
    return problem === null ? `[+]${name} ok` : `[-]${name} failed: ${problem}`
  })
  const well = verdicts.every(({ problem }) => problem === null)
  const verbose = parameters(request, 'verbose').length > 0
  const verdict = well ? 'ok' : `${path.slice(1)} check failed`
  const text = verbose || !well ? [...lines, verdict] : [verdict]
  return reply
    .code(well ? 200 : 503)
    .type('text/plain; charset=utf-8')
    .header('x-content-type-options', 'nosniff')
    .send(`${text.join('\n')}\n`)
}
