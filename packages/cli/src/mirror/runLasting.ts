import type { Io } from '../io.js'
import { startProgress } from '../progress.js'
import type { Sighting } from './lag.js'
import { LastingMirror, type LastingPlan } from './lasting.js'
import { Position } from './position.js'
import type { Side } from './reconcile.js'

const TELL_MS = 30_000
const AGAIN_MS = 250

/** Rejects when it cannot go on; until then it tells now and then how far it is. */
export async function runLasting(
  io: Io,
  source: Side,
  destination: Side,
  { name, ...plan }: LastingPlan & { readonly name: string },
): Promise<never> {
  let copied = 0
  let upToDate: Sighting | null = null
  const progress = startProgress(io, 'keys')
  const tell = (): void => {
    progress.clear()
    const state =
      upToDate === null
        ? 'not up to date yet'
        : `up to date ${Math.round((io.now() - upToDate.at) / 1000)} s ago, at revision ${upToDate.revision}`
    io.write(`${copied} keys copied, ${state}\n`)
  }
  const timer = setInterval(tell, TELL_MS)
  const position = new Position(destination.connection, name, [source.range, destination.range])
  const mirror = new LastingMirror(source, destination, plan, position, {
    now: () => io.now(),
    copied: keys => {
      copied += keys
      progress.tell({ amount: copied })
    },
    again: (reason, failures) => {
      progress.clear()
      if (failures === 1) io.say(`The destination refuses a write; trying again (${reason}).`)
      return io.pause(AGAIN_MS)
    },
    upToDate: sighting => {
      const isFirst = upToDate === null
      upToDate = sighting
      if (isFirst) tell()
    },
    compared: corrected => {
      progress.clear()
      io.write(
        corrected === 0
          ? 'Compared: no differences\n'
          : `Compared: ${corrected} ${corrected === 1 ? 'key was' : 'keys were'} corrected\n`,
      )
    },
  })
  try {
    return await mirror.run()
  } finally {
    clearInterval(timer)
    progress.clear()
  }
}
