/** What the console is for: nothing, looking, or changing things too. */
export const CONSOLE_MODES = ['off', 'read-only', 'read-write'] as const
export type ConsoleMode = (typeof CONSOLE_MODES)[number]
