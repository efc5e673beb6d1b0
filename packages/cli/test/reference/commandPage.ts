import type { Command } from '#src/command.js'
import type { Flag, FlagTable } from '#src/flag.js'
import { GLOBALS } from '#src/globals.js'
import { COMMANDS } from '#src/run.js'
import { code, joined, prose, verbatim } from './markdown.js'

const HEAD = `# Commands

This is what \`kvorum <command> --help\` prints. [The command](../command.md) is the guide, and the flags of
\`kvorum server\` have [their own page](flags.md).`

const SHARED: ReadonlySet<Flag<unknown>> = new Set(Object.values(GLOBALS))

export const commandPage = (): string =>
  joined([
    HEAD,
    '## Shared flags',
    'Every command that connects to a cluster accepts these.',
    flagList(GLOBALS, () => true),
    ...COMMANDS.flatMap(sectionOf),
  ])

const sectionOf = ({ name, usage, summary, details, flags }: Command): string[] => [
  `## ${name}`,
  `${code(`kvorum ${name} ${usage}`.trimEnd())}: ${prose(summary)}`,
  details === undefined ? '' : verbatim(details),
  flagList(flags, flag => !SHARED.has(flag)),
]

const flagList = (flags: FlagTable, isShown: (flag: Flag<unknown>) => boolean): string =>
  Object.entries(flags)
    .filter(([, flag]) => isShown(flag))
    .map(([name, { argument, help, fallback }]) => {
      const written = code(argument === '' ? `--${name}` : `--${name} <${argument}>`)
      const usual = typeof fallback === 'string' && fallback !== '' ? ` Default: ${code(fallback)}.` : ''
      return `- ${written}: ${prose(help)}${usual}`
    })
    .join('\n')
