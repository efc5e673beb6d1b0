import { Counter, type Registry } from 'prom-client'
import type { ServerConfig } from '../config/config.js'
import type { Edge } from '../edge/edge.js'
import { Checker } from './checker.js'
import { blockList, mayCheck, type CheckRules } from './mayCheck.js'
import { memberPlaces, namedPlaces } from './places.js'
import { resolveName } from './runCheck.js'
import { trusted } from './trusted.js'

/** How long the addresses of members are taken to be the same. */
const PLACES_MS = 5_000
const RESOLVE_MS = 1_000

/** Checks services for as long as this member leads the cluster. */
export function checkServices(edge: Edge, config: ServerConfig, registry: Registry): Checker {
  const { checkAllow, checkOnly } = config.services
  const checks = new Counter({
    name: 'kvorum_service_checks_total',
    help: 'Checks of services by this member.',
    labelNames: ['outcome'],
    registers: [registry],
  })
  const allow = blockList(checkAllow)
  const only = checkOnly.length === 0 ? null : blockList(checkOnly)
  let rules: CheckRules | null = null
  let until = 0
  const current = (): CheckRules => {
    const now = performance.now()
    if (rules !== null && now < until) return rules
    until = now + PLACES_MS
    return (rules = { allow, only, members: memberPlaces(config, edge.node.members()) })
  }
  return new Checker(trusted(edge), {
    may: async (address, port) => {
      const named = await namedPlaces(edge.node.members(), port, host => resolveName(host, RESOLVE_MS))
      const known = current()
      return mayCheck(address, port, { ...known, members: new Set([...known.members, ...named]) })
    },
    resolve: resolveName,
    counted: isPassed => checks.inc({ outcome: isPassed ? 'passed' : 'failed' }),
  })
}
