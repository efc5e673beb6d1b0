import { inspect } from 'node:util'
import { checkRevisionOrder } from '@kvorum/sim'
import { Load, type Watched } from '../../process/load.js'
import { holds } from '../../process/until.js'
import { linesOf, upTo, viewOf } from '../../process/verdict.js'
import { checkSameLines } from '../check/lines.js'
import { PACE_MS } from './workers.js'
import { describeAnomaly, type Findings, type StartWorkload } from './workload.js'

const PREFIX = 'watch/'

/** A watch on each member must see every change once and in order, and these changes must explain every answer to a client. */
export const startWatch: StartWorkload = async cluster => {
  const load = await Load.start(cluster, { prefix: PREFIX, paceMs: PACE_MS })
  return {
    progress: () => load.acknowledged(),
    close: () => load.close(),
    check: () => check(load, cluster.endpoints),
  }
}

async function check(load: Load, endpoints: readonly string[]): Promise<Findings> {
  const { history, revision } = await load.finish()
  const views = await Promise.all(endpoints.map(endpoint => viewOf(endpoint, revision, PREFIX)))
  const { truth, keys, history: changes } = views[0]!
  const problems = checkRevisionOrder(history, truth, { monotonicReads: false, gaps: true }).map(
    describeAnomaly,
  )
  for (const [at, view] of views.entries()) {
    problems.push(...checkSameLines(`the history of ${endpoints[at]}`, view.history, changes))
    problems.push(...checkSameLines(`the data of ${endpoints[at]}`, view.keys, keys))
  }
  for (const watched of load.watched) problems.push(...(await checkWatch(watched, revision, changes)))
  return { checked: changes.length, problems, history: { history, changes } }
}

async function checkWatch(watched: Watched, revision: number, changes: readonly string[]): Promise<string[]> {
  const who = `the watch on ${watched.name}`
  await holds(
    `${who} to reach revision ${revision}`,
    () => watched.failure !== null || (watched.batches.at(-1)?.revision ?? 0) >= revision,
  )
  if (watched.failure !== null) return [`${who} failed: ${inspect(watched.failure)}`]
  return [...checkSameLines(who, linesOf(upTo(watched.batches, revision)), changes)]
}
