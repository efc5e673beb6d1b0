import { asNodeTells, isText } from '../byteText.js'
import type { Command } from '../command.js'
import { GOES_ON } from '../exitStatus.js'
import { ENDS_WITH_INPUT } from '../dev/environment.js'
import { loadServer } from '../loadServer.js'
import { registryOver } from '../registry.js'
import { tuneEngine } from '../tuneEngine.js'

/** As the server itself ends for flags that it does not take. */
const REFUSED = 2

/** The flags, the help and the refusals are the server's own. */
export const server: Command = {
  name: 'server',
  usage: '[flags]',
  summary: 'Runs one member of a cluster.',
  flags: {},
  execute: async (io, argv) => {
    if (argv.some((each, at) => !isText(each) && isSplitKeys(each, argv[at - 1]))) {
      io.say('Error: kvorum server: --initial-split-keys must be UTF-8; kvorum shard split takes any key.')
      return REFUSED
    }
    if (process.env[ENDS_WITH_INPUT] !== undefined) endWithInput()
    const { createClusterNode, runServerProcess } = await loadServer()
    await runServerProcess({
      argv: argv.map(asNodeTells),
      createNode: createClusterNode,
      openRegistry: registryOver(io),
    })
    tuneEngine()
    return GOES_ON
  },
}

function endWithInput(): void {
  process.stdin.once('close', () => process.kill(process.pid, 'SIGTERM'))
  process.stdin.resume()
}

/** Other flags name files and members, which go on being what Node makes of them. */
const isSplitKeys = (argument: string, before = ''): boolean =>
  /^--?initial-split-keys=/.test(argument) || /^--?initial-split-keys$/.test(before)
