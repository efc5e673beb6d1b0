import { sleep, systemClock } from '@kvorum/client'
import { DONE } from '../exitStatus.js'
import type { GlobalValues } from '../globals.js'
import type { Io, Screen } from '../io.js'
import { Connections } from '../shell/connections.js'
import { draw, type Canvas, type Heading } from './draw.js'
import { Observer } from './look.js'
import { revisionOf, type View } from './view.js'

/** Of a block where there is no window: what is well fills no log. */
const BLOCK: Canvas = { columns: Infinity, rows: 60, hasColours: false }

/** A second screen, without a cursor and without wrapped lines; leaving it brings the first one back as it was. */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l'
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l'
const [HOME, END_OF_LINE, END_OF_SCREEN] = ['\x1b[H', '\x1b[K', '\x1b[J']

/** Shows a cluster until it is stopped: in place at a terminal, else one block after the other. */
export async function followStatus(io: Io, globals: GlobalValues, intervalMs: number): Promise<number> {
  const stop = io.interruption()
  // All are in use at once: one for each given endpoint and each URL of a member.
  const connections = new Connections(options => io.connect(options), Infinity)
  const observer = new Observer({ ...io, connect: options => connections.connect(options) }, globals)
  const { screen } = io
  const shown = screen !== null ? onScreen(screen) : inBlocks(io)
  try {
    let before: { readonly revision: number; readonly at: number } | null = null
    while (!stop.aborted) {
      const at = io.now()
      const view = await untilStopped(observer.look(), stop)
      if (view === null) break
      const revision = revisionOf(view)
      const rate =
        before === null || revision === null
          ? null
          : Math.max(0, revision - before.revision) / ((at - before.at) / 1000)
      shown.show(view, { time: new Date().toLocaleTimeString('sv'), rate })
      if (revision !== null) before = { revision, at }
      await sleep(systemClock, Math.max(at + intervalMs - io.now(), 0), stop).catch(() => null)
    }
  } finally {
    shown.end()
    await connections.close()
  }
  return DONE
}

interface Display {
  show(view: View, heading: Heading): void
  end(): void
}

function onScreen(screen: Screen): Display {
  let last: readonly [View, Heading] | null = null
  const redraw = (): void => {
    if (last === null) return
    const lines = draw(...last, { ...screen.size(), hasColours: screen.hasColours })
    screen.write(`${HOME}${lines.map(line => `${line}${END_OF_LINE}`).join('\n')}${END_OF_SCREEN}`)
  }
  const forget = screen.onResize(redraw)
  screen.write(ENTER)
  return {
    show: (view, heading) => {
      last = [view, heading]
      redraw()
    },
    end: () => {
      forget()
      screen.write(LEAVE)
    },
  }
}

const inBlocks = (io: Io): Display => ({
  show: (view, heading) => io.write(`${draw(view, heading, BLOCK).join('\n')}\n\n`),
  end: () => undefined,
})

/** Null when it was stopped meanwhile. */
const untilStopped = <Value>(work: Promise<Value>, stop: AbortSignal): Promise<Value | null> =>
  new Promise((resolve, reject) => {
    const stopped = (): void => resolve(null)
    if (stop.aborted) return stopped()
    stop.addEventListener('abort', stopped, { once: true })
    work.then(resolve, reject).finally(() => stop.removeEventListener('abort', stopped))
  })
