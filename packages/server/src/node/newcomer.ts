import type { Incarnation, JoinAnswer } from '@kvorum/model'
import { newcomerBootstrap } from '@kvorum/node'
import { askToJoin } from '@kvorum/peer'
import type { ServerConfig } from '../config/config.js'
import type { DirectoryIdentity } from '../founding/founders.js'
import { StartError, type NodeSetup } from '../wiring.js'
import { addressOf } from './address.js'
import type { Place } from './place.js'

type Told = Extract<JoinAnswer, { kind: 'member' }>

const ASK_MS = 5_000
const PAUSE_MS = 500
/** Between two lines in the log that say the same. */
const ROUNDS_PER_LINE = 20
/** How long a newcomer looks for somebody who can tell it who it is. */
const LOOK_MS = 60_000
/** How long a founder with --auto-join looks for a cluster that is there already: its network may be a moment behind it. */
const LOOK_FIRST_MS = 5_000

export const NOBODY_TO_JOIN =
  '--initial-cluster-state=existing needs --initial-cluster with members of the cluster to join.'

/** A member that says "later" cannot be told from one that says nothing. */
const notLetIn = ({ autoJoin, autoReplace }: ServerConfig, urls: readonly string[]): string =>
  `The cluster at ${urls.join(', ')} has not let this server join within ${LOOK_MS / 1000} seconds. ` +
  'Check that its members can be reached and have a leader.' +
  (autoJoin ? ' They add nobody while a voting member is down.' : '') +
  (autoReplace ? ' They replace a member at another address only after --dead-node-after.' : '')

/** The place of a member that was added, or adds itself. */
export async function newcomer(setup: NodeSetup, directory: DirectoryIdentity | null): Promise<Place> {
  const others = othersOf(setup.config)
  if (others.length === 0) throw new StartError(NOBODY_TO_JOIN)
  const answer = await askMembers(setup, others, directory, LOOK_MS)
  if (answer === null) throw new StartError(notLetIn(setup.config, others))
  if (directory !== null && (answer.node !== directory.nodeId || answer.cluster !== directory.clusterId)) {
    throw new StartError(
      'The data directory belongs to a different member from the one that was added with these peer URLs: ' +
        'use an empty directory.',
    )
  }
  return placeOf(answer, directory)
}

/**
 * Where --initial-cluster names this member, but the cluster began long ago and knows it as a newcomer by now: it was
 * replaced, and starts with the flags that it always had. Null: nobody says so, and it is a founder.
 */
export async function placeAmongRunning(setup: NodeSetup): Promise<Place | null> {
  const others = othersOf(setup.config)
  const answer = others.length === 0 ? null : await askMembers(setup, others, null, LOOK_FIRST_MS)
  return answer === null ? null : placeOf(answer, null)
}

export const othersOf = ({ initialCluster, advertisePeerUrls }: ServerConfig): readonly string[] =>
  initialCluster.flatMap(({ peerUrls }) => peerUrls).filter(url => !advertisePeerUrls.includes(url))

function placeOf(answer: Told, directory: DirectoryIdentity | null): Place {
  return {
    cluster: answer.cluster,
    self: answer.node,
    bootstrap: newcomerBootstrap(answer, { hasRunBefore: directory !== null }),
  }
}

/** With --auto-replace: the others may still count a member that has just stopped as connected, and refuse to replace it. */
const REFUSAL_RETRY_MS = 10_000

/** All answers, or only the first that admits this server: a member whose machine is down takes the whole timeout. */
export function untilTold(asked: readonly Promise<JoinAnswer>[]): Promise<readonly JoinAnswer[]> {
  const all = Promise.all(asked)
  return Promise.race([
    all,
    ...asked.map(async each => ((await each).kind === 'member' ? [await each] : all)),
  ])
}

/** Null: none of them could tell within that time. */
async function askMembers(
  { config, logger, peerTls }: NodeSetup,
  urls: readonly string[],
  directory: DirectoryIdentity | null,
  withinMs: number,
): Promise<Told | null> {
  const request = {
    peerUrls: config.advertisePeerUrls,
    incarnation: (directory?.incarnation ?? 0n) as Incarnation,
    level: config.level,
    ...(config.autoJoin && directory === null ? { adds: true as const } : {}),
  }
  const until = performance.now() + withinMs
  const retryMs = config.autoReplace && directory === null ? REFUSAL_RETRY_MS : 0
  let refusal: { readonly reason: string; readonly finalAt: number } | null = null
  for (let round = 0; ; round++) {
    const answers = await untilTold(urls.map(url => askToJoin(addressOf(url), request, ASK_MS, peerTls)))
    const told = answers.find(answer => answer.kind === 'member')
    if (told !== undefined) return told
    const refused = answers.find(answer => answer.kind === 'refused')
    if (refused !== undefined) refusal ??= { reason: refused.reason, finalAt: performance.now() + retryMs }
    if (refusal !== null && performance.now() >= refusal.finalAt)
      throw new StartError(`${refusal.reason} This server's peer URLs are ${request.peerUrls.join(', ')}.`)
    // A refusal proves that the cluster exists, so this server must not start as a founder.
    if (refusal === null && performance.now() > until) return null
    if (round % ROUNDS_PER_LINE === 0)
      logger.info(
        { asked: urls.length },
        'waiting for a member of the cluster to answer, or to let this server join',
      )
    await new Promise(resolve => setTimeout(resolve, PAUSE_MS))
  }
}
