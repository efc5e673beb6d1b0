import { defineCommand, flagRows } from '../command.js'
import { DONE } from '../exitStatus.js'
import { GLOBALS } from '../globals.js'
import { accepted } from '../parsed.js'
import { NO_FLAGS } from './verb.js'

export const options = defineCommand<typeof NO_FLAGS, null>({
  name: 'options',
  usage: '',
  summary: 'Lists the flags common to all client commands.',
  flags: NO_FLAGS,
  ignoresGlobals: true,
  rest: { least: 0, most: 0 },
  prepare: () => accepted(null),
  run: async io => {
    io.write(`${flagRows(GLOBALS).join('\n')}\n`)
    return DONE
  },
})
