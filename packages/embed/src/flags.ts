import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { inspect } from 'node:util'
import { KvorumError } from '@kvorum/client'
import { loadConfig, type FlagName, type ServerConfig } from '@kvorum/server'

/** Flags of `kvorum server`, keyed by name without the leading dashes. */
export type Flags = Readonly<Record<string, string | number | boolean>>

/**
 * The configuration that a server would make of the flags, except that it opens no ports by default.
 * @internal
 */
export function configOf(flags: Flags): ServerConfig {
  checkFileIsAlone(flags)
  if ('data-dir' in flags && typeof flags['data-dir'] !== 'number') checkDirectory(flags['data-dir'])
  checkValues(flags)
  const outcome = loadConfig({
    argv: Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
    environment: {},
    readFile: path => readFileSync(path),
    relativeTo: process.cwd(),
  })
  if (outcome.kind !== 'run')
    throw new KvorumError(
      'ERR_KV_INVALID_ARGUMENT',
      outcome.kind === 'refuse' ? outcome.reason : outcome.text,
    )
  const { config, given } = outcome
  const isSet = (name: FlagName): boolean => name in flags || given.includes(name)
  return {
    ...config,
    // Its default is relative.
    dataDir: resolve(config.dataDir),
    listenClient: isSet('listen-client-urls') ? config.listenClient : [],
    listenPeer: isSet('listen-peer-urls') ? config.listenPeer : [],
    // Without a port, its peers are in this process.
    plainPeerUrls: isSet('listen-peer-urls') ? config.plainPeerUrls : [],
  }
}

/** @internal */
export function checkFlags(given: Flags): void {
  if (typeof given === 'object' && given !== null && !Array.isArray(given)) return
  throw new KvorumError(
    'ERR_KV_INVALID_ARGUMENT',
    "flags must be an object of names and values, such as { 'log-level': 'warn' }",
  )
}

/**
 * Flags become text, so the data would go to a directory named "undefined", "null" or "file:".
 * @internal
 */
export function checkDirectory(given: unknown): void {
  if (typeof given === 'string') return
  const shown = given instanceof URL ? 'a URL; convert it with fileURLToPath' : inspect(given)
  throw new KvorumError('ERR_KV_INVALID_ARGUMENT', `the data directory must be a path as text, not ${shown}`)
}

/** An environment variable that is not set would otherwise put the log or the backups in a directory named "undefined". */
function checkValues(flags: Flags): void {
  for (const [name, value] of Object.entries<unknown>(flags))
    if (value === undefined || value === null)
      throw new KvorumError(
        'ERR_KV_INVALID_ARGUMENT',
        `the flag ${name} is ${value}; leave it out to use its default`,
      )
}

/** A server only warns about such flags. A program would not notice that its data goes to another directory. */
function checkFileIsAlone(flags: Flags): void {
  const ignored = Object.keys(flags).filter(name => name !== 'config-file')
  if (!('config-file' in flags) || ignored.length === 0) return
  throw new KvorumError(
    'ERR_KV_INVALID_ARGUMENT',
    `a config-file replaces all other settings, so ${ignored.join(', ')} would be ignored; use only the file, or only flags`,
  )
}
