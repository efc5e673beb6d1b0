import type { Exit } from './supervisor.js'
import { DEFAULT_DIRECTORY, HOST, type NodePlan } from './plan.js'

/** What `kvorum dev` tells its user. */

export const endpoint = (plan: NodePlan): string => `${HOST}:${plan.clientPort}`

export function welcome(
  plans: readonly NodePlan[],
  leader: NodePlan,
  directory: string,
  pidOf: (plan: NodePlan) => number | null,
): string {
  const rows = plans.map(plan => {
    const role = plan.name === leader.name ? 'leader' : 'follower'
    return `  ${plan.name}  ${endpoint(plan).padEnd(16)}  process ${String(pidOf(plan) ?? '-').padEnd(8)}  ${role}`
  })
  const all = plans.map(endpoint).join(',')
  const flag = directory === DEFAULT_DIRECTORY ? '' : ` --endpoints ${all}`
  return `
kvorum: ${plans.length} ${plans.length === 1 ? 'node' : 'nodes'} on this machine. Data and logs are in ${directory} and stay there.

${rows.join('\n')}

Try it, in another terminal:

  npx kvorum put${flag} hello world
  npx kvorum get${flag} hello
  npx kvorum watch${flag} hello
  etcdctl --endpoints ${all} get hello
  curl http://${endpoint(plans[0]!)}/health

See it in a browser: http://${endpoint(plans[0]!)}/console

If you kill a node, the others continue while a majority runs. Ctrl-C stops them all.
`
}

export function exitText({ plan, pid, code, signal }: Exit, restartAfterMs: number | null): string {
  const how = signal === null ? `ended with status ${code}` : `was killed by ${signal}`
  const next = restartAfterMs === null ? 'it is not restarted' : `it restarts in ${restartAfterMs / 1000} s`
  return `${plan.name} (process ${pid}) ${how}; ${next}.`
}

export const leaderText = (leader: NodePlan): string =>
  `${leader.name} (${endpoint(leader)}) is the leader now.`
