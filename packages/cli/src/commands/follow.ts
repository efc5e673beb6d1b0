import { defineClientCommand, type Command } from '../command.js'
import { DESTINATION_FLAGS, destinationOf, withDestination } from '../destination.js'
import { DONE } from '../exitStatus.js'
import { duration, type FlagValues } from '../flag.js'
import type { Move } from '../follow/copier.js'
import { follow } from '../follow/follow.js'
import { Claim, type Role } from '../follow/markers.js'
import { Side, type Pair } from '../follow/side.js'
import { switchOver } from '../follow/switchOver.js'
import { connectOptions, type GlobalValues } from '../globals.js'
import type { Io } from '../io.js'
import { rejected } from '../parsed.js'

interface Prepared<Flags> {
  readonly destination: string
  readonly flags: Flags
}

async function sidesOf(
  io: Io,
  globals: GlobalValues,
  { destination, flags }: Prepared<FlagValues<typeof DESTINATION_FLAGS>>,
): Promise<Pair<Side>> {
  const there = await destinationOf(io, globals, destination, flags)
  return {
    source: new Side(io, 'source', connectOptions(globals)),
    destination: new Side(io, 'destination', connectOptions(there)),
  }
}

const moveOf = (io: Io, role: Role): Move => ({
  io,
  claim: new Claim(role),
  stop: io.interruption(),
  equalAt: 0,
})

const FOLLOW_FLAGS = {
  'compare-every': duration('Time between comparisons of all keys, users and roles. Default: 1m.', 60_000),
  ...DESTINATION_FLAGS,
} as const

const followCommand = defineClientCommand<typeof FOLLOW_FLAGS, Prepared<FlagValues<typeof FOLLOW_FLAGS>>>({
  name: 'follow',
  usage: '<destination> [flags]',
  summary:
    'Keeps another cluster equal to this one, with the same revisions and leases, until you switch over.',
  details:
    '--endpoints names the source, and <destination> the members of a cluster that was restored from a snapshot of it.\n' +
    'Either may be etcd or kvorum. Nothing else may write to the destination.\n\n' +
    'Start this command before the destination, and leave it running: it keeps the leases there alive. A second one\n' +
    'stands by, and takes over if the first one stops. Finish the move with kvorum switch-over.',
  flags: FOLLOW_FLAGS,
  formats: ['simple'],
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [destination = ''], flags }) =>
    flags['compare-every'] > 0
      ? withDestination(destination, { flags })
      : rejected('--compare-every must be more than 0'),
  run: async (io, globals, given) => {
    const sides = await sidesOf(io, globals, given)
    const move = moveOf(io, 'follow')
    try {
      await follow(move, sides, given.flags['compare-every'])
    } catch (error) {
      if (error !== move.stop.reason) throw error
      io.say(
        'Stopped. To continue the move, start kvorum follow again before a lease expires in the destination.',
      )
    }
    return DONE
  },
})

const SWITCH_FLAGS = {
  'catch-up-timeout': duration('How long the destination may take to catch up first. Default: 1m.', 60_000),
  'max-pause': duration('Cancel if copying the last writes takes longer than this. Default: 10s.', 10_000),
  ...DESTINATION_FLAGS,
} as const

const switchCommand = defineClientCommand<typeof SWITCH_FLAGS, Prepared<FlagValues<typeof SWITCH_FLAGS>>>({
  name: 'switch-over',
  usage: '<destination> [flags]',
  summary: 'Finishes a move: stops writes to this cluster, and checks that the destination has all of them.',
  details:
    'Run it while kvorum follow is running, with the same endpoints and credentials. It compares both clusters, stops\n' +
    'writes to the source by raising the alarm CORRUPT there, and copies the last ones. If it succeeds, point the clients\n' +
    'at the destination and stop the source. If it fails, it clears the alarm and the source stays in service.',
  flags: SWITCH_FLAGS,
  formats: ['simple'],
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [destination = ''], flags }) => withDestination(destination, { flags }),
  run: async (io, globals, given) => {
    const sides = await sidesOf(io, globals, given)
    const limits = { catchUpMs: given.flags['catch-up-timeout'], pauseMs: given.flags['max-pause'] }
    await switchOver(moveOf(io, 'switch'), sides, limits)
    return DONE
  },
})

export const followCommands: readonly Command[] = [followCommand, switchCommand]
