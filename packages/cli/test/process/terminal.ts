import { spawn, spawnSync } from 'node:child_process'
import type { Test } from 'tap'
import { cleanEnvironment } from './program.js'
import { until } from './until.js'

const PYTHON = 'python3'
const isThere = spawnSync(PYTHON, ['-c', 'import pty']).status === 0

/** For tests that need a pseudo-terminal; in CI they fail where there is none. */
export const skipWithoutTerminal =
  isThere || process.env['CI'] === 'true' ? false : 'python3 with its module pty is not installed'

/** Runs a program at a pseudo-terminal of 80 columns and 24 rows, and passes on what it says and is told. */
const RELAY = `
import fcntl, os, pty, select, struct, sys, termios
child, terminal = pty.fork()
if child == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack('HHHH', 24, 80, 0, 0))
    os.execvp(sys.argv[1], sys.argv[1:])
asked = [terminal, 0]
while True:
    ready, _, _ = select.select(asked, [], [])
    if terminal in ready:
        try:
            said = os.read(terminal, 65536)
        except OSError:
            said = b''
        if not said:
            break
        os.write(1, said)
    if 0 in ready:
        typed = os.read(0, 65536)
        if typed:
            os.write(terminal, typed)
        else:
            asked.remove(0)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 255)
`

export interface Terminal {
  /** Keys as a terminal sends them: \\r is Enter, \\x03 Ctrl-C, \\t Tab. */
  type(keys: string | Uint8Array): void
  /** Waits for something to be shown that was not there when the last key was typed. */
  shows(text: string | RegExp): Promise<string>
  /** Everything so far, with all that moves the cursor. */
  all(): string
  /** The status of the program, once it has ended by itself. */
  readonly ended: Promise<number | null>
}

export function atTerminal(t: Test, command: readonly string[], env: NodeJS.ProcessEnv): Terminal {
  const relay = spawn(PYTHON, ['-c', RELAY, ...command], {
    env: cleanEnvironment({ TERM: 'xterm', ...env }),
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  let [said, from] = ['', 0]
  relay.stdout.on('data', (piece: Buffer) => (said += piece.toString()))
  relay.stdin.on('error', () => undefined)
  const ended = new Promise<number | null>(resolve => relay.on('close', resolve))
  t.teardown(async () => {
    relay.kill('SIGKILL')
    await ended
  })
  return {
    type: keys => {
      from = said.length
      relay.stdin.write(keys)
    },
    shows: async text => {
      const find = (): string | null => {
        const fresh = said.slice(from)
        const at = typeof text === 'string' ? fresh.indexOf(text) : fresh.search(text)
        return at < 0 ? null : fresh
      }
      return until(`${String(text)} at the terminal`, find).catch((error: Error) => {
        throw new Error(`${error.message}; it shows ${JSON.stringify(said.slice(-2000))}`, { cause: error })
      })
    },
    all: () => said,
    ended,
  }
}
