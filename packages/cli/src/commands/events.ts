import { setTimeout as sleep } from 'node:timers/promises'
import type { ClusterEvent, ClusterEvents } from '@kvorum/model'
import { defineClientCommand } from '../command.js'
import type { Connection } from '../connection.js'
import { DONE } from '../exitStatus.js'
import { count, toggle } from '../flag.js'
import { createPrinter } from '../format/printer.js'
import type { Io } from '../io.js'
import { accepted } from '../parsed.js'
import { withConnection } from '../session.js'
import { explainDenial } from './verb.js'

const LIMIT = 50
const LOOK_MS = 1_000
/** Beyond what a member can tell in between. */
const FOLLOW_LIMIT = 200

const FLAGS = {
  limit: count('number', 'Number of recent events per member, up to 500.', LIMIT),
  follow: toggle('Keep printing new events until you stop the command.'),
} as const

interface Asked {
  readonly limit: number
  readonly follow: boolean
}

export const events = defineClientCommand<typeof FLAGS, Asked>({
  name: 'events',
  usage: '[flags]',
  summary: 'Prints recent events on the members: elections, faults, splits, repairs.',
  details:
    'Simple output: time, member, level, and what happened. The members keep about a thousand events each, even across a\n' +
    'restart. With authentication, it needs the role root.',
  flags: FLAGS,
  formats: ['simple', 'json'],
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) => accepted(flags),
  run: (io, globals, asked) =>
    withConnection(io, globals, async connection => {
      const out = createPrinter(io, globals)
      const print = out.format === 'json' ? JSON.stringify : lineOf
      const shown = new Map<string, number>()
      let missing = ''
      const show = async (limit: number): Promise<void> => {
        const { events: found, silent } = await told(connection, limit)
        const names = silent.join(', ')
        if (names !== missing && names !== '')
          io.say(`No response from ${names}; their events are not shown.`)
        missing = names
        for (const event of newIn(shown, found)) out.line(print(event))
      }
      await show(asked.limit)
      if (asked.follow) await repeat(io, () => show(FOLLOW_LIMIT))
      return DONE
    }),
})

async function told(connection: Connection, limit: number): Promise<ClusterEvents> {
  const { json } = await connection.call('kvorum.v1.Report/Events', { limit }).catch(explainDenial)
  return JSON.parse(json) as ClusterEvents
}

/** Each member numbers its events in their order. */
function newIn(shown: Map<string, number>, found: readonly ClusterEvent[]): ClusterEvent[] {
  return found.filter(({ member, number }) => {
    if (number <= (shown.get(member) ?? -1)) return false
    shown.set(member, number)
    return true
  })
}

async function repeat(io: Io, show: () => Promise<void>): Promise<void> {
  const stop = io.interruption()
  while (!stop.aborted) {
    await sleep(LOOK_MS, null, { signal: stop }).catch(() => null)
    if (!stop.aborted) await show()
  }
}

function lineOf({ time, memberName, member, level, text, facts }: ClusterEvent): string {
  const rest = Object.entries(facts).map(
    ([name, value]) => ` ${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  )
  return `${time} ${memberName || member} ${level} ${text}${rest.join('')}`
}
