import { defineCommand, type Command } from '../command.js'
import { completionTimeout, connectionFor } from '../completion/connection.js'
import { candidatesAfter } from '../completion/line.js'
import { quotedLike } from '../completion/quoted.js'
import { SCRIPTS, type Shell } from '../completion/shells.js'
import { completionOf } from '../completion/words.js'
import { DONE } from '../exitStatus.js'
import { accepted, rejected } from '../parsed.js'
import { toggle } from '../flag.js'
import type { Io } from '../io.js'
import { Connections } from '../shell/connections.js'

const DETAILS = `bash: source <(kvorum completion bash)          in ~/.bashrc
zsh:  source <(kvorum completion zsh)           in ~/.zshrc, after compinit
fish: kvorum completion fish | source           in ~/.config/fish/config.fish
powershell: kvorum completion powershell | Out-String | Invoke-Expression

Names from the cluster are left out if it does not respond within 700ms (set KVORUM_COMPLETION_TIMEOUT to change this).`

const FLAGS = {
  'no-descriptions': toggle('Omit descriptions, as in etcdctl. Only fish shows them.'),
} as const

type Asked =
  { readonly kind: 'script'; readonly shell: Shell } | { readonly kind: 'line'; readonly line: string }

const isShell = (name: string): name is Shell => Object.hasOwn(SCRIPTS, name)

/** `commands`: all of them, which know this one. */
export const completion = (commands: () => readonly Command[]): Command =>
  defineCommand<typeof FLAGS, Asked>({
    name: 'completion',
    usage: 'bash|zsh|fish|powershell',
    summary: 'Prints a shell script that completes commands, flags, keys and other names.',
    details: DETAILS,
    flags: FLAGS,
    ignoresGlobals: true,
    rest: { least: 1, most: 2, areBytes: true },
    prepare: ({ rest: [shell = '', line] }) => {
      if (shell === 'line' && line !== undefined) return accepted({ kind: 'line', line })
      if (line !== undefined) return rejected(`"${line}" is an unexpected argument`)
      return isShell(shell)
        ? accepted({ kind: 'script', shell })
        : rejected(`there is no script for "${shell}"; use one of ${Object.keys(SCRIPTS).join(', ')}`)
    },
    run: async (io, asked) => {
      if (asked.kind === 'script') io.write(SCRIPTS[asked.shell](completionOf(commands())))
      else await answer(io, commands(), asked.line)
      return DONE
    },
  })

/** For the scripts; see completion/shells.ts. Whatever is in the way, it says nothing. */
async function answer(io: Io, commands: readonly Command[], line: string): Promise<void> {
  const timeoutMs = completionTimeout(io.env)
  const open = new Connections(options =>
    io.connect({
      ...options,
      dialTimeoutMs: timeoutMs,
      requestTimeoutMs: timeoutMs,
      debug: false,
      isHasty: true,
    }),
  )
  const connect = connectionFor(io.env, options => open.connect(options))
  const { found, raw, isFile } = await candidatesAfter({ commands, connect, timeoutMs }, line)
  if (isFile) io.write(':file\n')
  for (const { text, about } of found) io.write(`${quotedLike(raw, text)}\t${text}\t${about}\n`)
  await open.close()
}
