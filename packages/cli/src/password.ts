import { isText } from './byteText.js'
import { text, toggle } from './flag.js'
import type { GlobalValues } from './globals.js'
import type { Io } from './io.js'

/** How a command learns a password that becomes somebody's. */
export const PASSWORD_FLAGS = {
  'new-user-password': text('password', 'Password of the user.'),
  interactive: toggle(
    '--interactive=false: read the password from the first line of the standard input.',
    true,
  ),
} as const

const BYTE_ORDER_MARK_WARNING =
  'Warning: the input starts with an invisible byte order mark, which becomes part of the password. ' +
  'If that is not intended, save the file as UTF-8 without BOM, and run kvorum user passwd.'

/** Where a new password comes from. */
export type PasswordSource =
  | { readonly kind: 'written'; readonly password: string }
  | { readonly kind: 'line' }
  | { readonly kind: 'asked' }

export function passwordSource(
  written: string | null,
  flags: { readonly 'new-user-password': string; readonly interactive: boolean },
): PasswordSource {
  if (flags['new-user-password'] !== '') return { kind: 'written', password: flags['new-user-password'] }
  if (written !== null) return { kind: 'written', password: written }
  return { kind: flags.interactive ? 'asked' : 'line' }
}

/** Asks twice at a terminal, and never shows what is typed. If nothing is typed, it fails and gives `advice`. */
export async function newPassword(
  io: Io,
  source: PasswordSource,
  user: string,
  advice = '',
): Promise<string> {
  switch (source.kind) {
    case 'written':
      return source.password
    case 'line':
      for await (const line of io.readLines()) {
        if (!isText(line)) throw new Error('the password on the standard input must be UTF-8')
        // It is not removed: scripts that log in with the same file send it too.
        if (line.startsWith('\ufeff')) io.say(BYTE_ORDER_MARK_WARNING)
        return line
      }
      throw new Error('there is no password on standard input')
    case 'asked': {
      if (io.askSecret === null)
        throw new Error(
          'a password is needed: use name:password, --new-user-password, or --interactive=false and standard input',
        )
      const password = await io.askSecret(`Password of ${user}: `)
      if (password === '') throw new Error(`the password is empty${advice === '' ? '' : `; ${advice}`}`)
      const again = await io.askSecret(`Type password of ${user} again for confirmation: `)
      if (password !== again) throw new Error('the passwords are different')
      return password
    }
  }
}

/** Asks for the password of `--user` where it is written nowhere and there is somebody to type it. */
export async function withPassword(
  io: Io,
  globals: GlobalValues,
  prompt = 'Password: ',
): Promise<GlobalValues> {
  const { user, password } = globals
  if (user === '' || password !== '' || user.includes(':') || io.askSecret === null) return globals
  return { ...globals, password: await io.askSecret(prompt) }
}
