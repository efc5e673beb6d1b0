import { readFileSync } from 'node:fs'
import { asNodeTells } from '../byteText.js'
import type { Command } from '../command.js'
import { DONE } from '../exitStatus.js'
import { GLOBALS } from '../globals.js'
import type { Environment, Io } from '../io.js'
import { loadServer } from '../loadServer.js'
import { variableNames } from '../variables.js'

/** As the server itself ends for what it does not take. */
const REFUSED = 2
const WIDTH = 9

/** The flags are the server's own. */
export const checkConfig: Command = {
  name: 'check-config',
  usage: '[file] [flags]',
  summary: 'Checks the configuration of a server (file, flags and environment) without starting it.',
  flags: {},
  execute: async (io, given) => {
    const [first = '', ...others] = given.map(asNodeTells)
    if (first === '--help' || first === '-h') {
      io.write(
        `Usage: kvorum check-config ${checkConfig.usage}\n\n${checkConfig.summary}\n\nkvorum server --help lists the flags.\n`,
      )
      return DONE
    }
    if (first === '') return check(io, others)
    return check(io, [first.startsWith('-') ? first : `--config-file=${first}`, ...others])
  },
}

async function check(io: Io, argv: readonly string[]): Promise<number> {
  const { loadConfig, previewServer } = await loadServer()
  const loaded = loadConfig({ argv, environment: forServer(io.env), readFile: path => readFileSync(path) })
  if (loaded.kind === 'print') {
    io.write(loaded.text)
    return DONE
  }
  if (loaded.kind === 'refuse') return refuse(io, loaded.reason)
  const preview = await previewServer(loaded.config)
  if (!preview.ok) return refuse(io, preview.reason)
  const { facts, warnings } = preview.value
  for (const [name, value] of facts) io.write(`${`${name}:`.padEnd(WIDTH)} ${value}\n`)
  for (const warning of new Set([...loaded.warnings, ...warnings])) io.say(`Warning: ${warning}`)
  return DONE
}

/** Without the variables of the command itself, which a server would report as unknown. */
function forServer(env: Environment): Environment {
  const flags = [...Object.keys(GLOBALS), 'cluster', 'completion-timeout', 'watch-key', 'watch-range-end']
  const own = new Set(flags.flatMap(variableNames))
  return Object.fromEntries(Object.entries(env).filter(([name]) => !own.has(name)))
}

function refuse(io: Io, reason: string): number {
  io.say(`Error: ${reason}`)
  return REFUSED
}
