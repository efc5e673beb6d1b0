import { MalformedError } from '@kvorum/model'
import { described, flag, optional, text, time, whole, type ValuesOf } from './shape.js'

/** Where a client does not say how long it waits. */
const WAIT_SECONDS = 60
const WAIT_SECONDS_MAX = 600
const PAGE_KEYS = 100
const PAGE_KEYS_MAX = 1000
const REVISION_MAX = Number.MAX_SAFE_INTEGER

const seconds = whole(1, WAIT_SECONDS_MAX)

export const QUERY = {
  prefix: described(flag, 'All keys that begin with this one, as JSON.'),
  keys: described(flag, 'With `prefix`: the keys without their values.'),
  limit: described(
    optional(whole(1, PAGE_KEYS_MAX), PAGE_KEYS),
    'With `prefix`: so many keys at most. A page also ends after a mebibyte.',
  ),
  cursor: described(
    optional(text(/./, 'the cursor of an answer'), null),
    'With `prefix`: the `cursor` of the page before.',
  ),
  rev: described(optional(whole(1, REVISION_MAX), null), 'The state at this revision, and not the newest.'),
  maxAge: described(
    optional(time, 0),
    'Not the newest, but what is at most so old, such as `500ms`. This member answers by itself if it can; a learner, too.',
  ),
  wait: described(
    optional(
      { ...seconds, read: (found, at) => (found === '' ? WAIT_SECONDS : seconds.read(found, at)) },
      null,
    ),
    `Answers when something has changed, or after so many seconds (${WAIT_SECONDS}) with status 204.`,
  ),
  watch: described(flag, 'A stream of events: every change, as it comes.'),
  after: described(
    optional(whole(0, REVISION_MAX), null),
    'With `wait` and `watch`: changes after this revision, and not only those from now on.',
  ),
}

export type Query = ValuesOf<typeof QUERY>

/** What kind of answer is wanted, and what may be said about it. */
const NAMES = {
  watch: ['watch', 'prefix', 'after'],
  wait: ['wait', 'prefix', 'after'],
  prefix: ['prefix', 'keys', 'limit', 'cursor', 'rev', 'maxAge'],
  value: ['rev', 'maxAge'],
} as const satisfies Readonly<Record<string, readonly (keyof Query)[]>>

const LISTS = 'lists: ?prefix without ?wait and ?watch'

const MEANT_FOR: Readonly<Record<string, string>> = {
  keys: LISTS,
  limit: LISTS,
  cursor: LISTS,
  rev: 'what was there, not for changes: leave out ?wait and ?watch',
  maxAge: 'what is there, not for changes: leave out ?wait and ?watch',
  after: '?wait and ?watch',
  wait: 'one answer, and ?watch for all that follow: leave one of them out',
}

/** `url` as it was sent: names that have no meaning together are not to be ignored. */
export function kindOf(query: Query, url: string): keyof typeof NAMES {
  const kind = kindIn(query)
  const allowed: readonly string[] = NAMES[kind]
  for (const [name, value] of new URLSearchParams(url.split('?', 2)[1]))
    if (value !== 'false' && !allowed.includes(name))
      throw new MalformedError(`?${name} is for ${MEANT_FOR[name] ?? 'other requests'}`)
  return kind
}

function kindIn(query: Query): keyof typeof NAMES {
  if (query.watch) return 'watch'
  if (query.wait !== null) return 'wait'
  return query.prefix ? 'prefix' : 'value'
}
