import { GLOBALS, type GlobalValues } from '../globals.js'
import type { Environment } from '../io.js'
import { variableNames } from '../variables.js'

/** `given` already includes the variables of `env`. Left there, they would override a flag that was set to its default. */
export function withFlags(env: Environment, given: GlobalValues): Environment {
  const replaced = new Set(Object.keys(GLOBALS).flatMap(variableNames))
  const others = Object.entries(env).filter(([name]) => !replaced.has(name))
  return { ...Object.fromEntries(others), ...asVariables(given) }
}

/** The flags that the shell was given, as variables: they then count for every command that does not say otherwise. */
function asVariables(given: GlobalValues): Environment {
  const { user, password } = given
  // Together, so that a command with another --user is not given this one's password.
  const isJoined = password !== '' && user !== '' && !user.includes(':')
  const globals = isJoined ? { ...given, user: `${user}:${password}`, password: '' } : given
  const entries = Object.entries(GLOBALS).flatMap(([name, flag]) => {
    const value = globals[name as keyof GlobalValues]
    if (value === flag.fallback) return []
    const unit = 'argument' in flag && flag.argument === 'duration' ? 'ms' : ''
    return [[variableNames(name)[0]!, `${String(value)}${unit}`]]
  })
  return Object.fromEntries(entries) as Environment
}
