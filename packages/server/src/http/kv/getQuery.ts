import { MalformedError } from '@kvorum/model'
import { described, flag, optional, text, time, whole, type ValuesOf } from './shape.js'

/** Where a client does not say how long it waits. */
const WAIT_SECONDS = 60
const WAIT_SECONDS_MAX = 600
const PAGE_KEYS = 100
export const PAGE_KEYS_MAX = 1000
const REVISION_MAX = Number.MAX_SAFE_INTEGER

const seconds = whole(1, WAIT_SECONDS_MAX)

export const QUERY = {
  prefix: described(flag, 'Returns all keys with this prefix, as JSON.'),
  keys: described(flag, 'With `prefix`: the keys without their values.'),
  limit: described(
    optional(whole(1, PAGE_KEYS_MAX), PAGE_KEYS),
    'With `prefix`: the maximum number of keys per page. A page also ends after 1 MiB.',
  ),
  cursor: described(
    optional(text(/./, 'the cursor from a previous response'), null),
    'With `prefix`: the `cursor` from the previous page.',
  ),
  rev: described(optional(whole(1, REVISION_MAX), null), 'Reads at this revision instead of the latest.'),
  maxAge: described(
    optional(time, 0),
    'Allows stale data up to this age, such as `500ms`. The member responds from its local copy if it can. Learners serve these reads too.',
  ),
  wait: described(
    optional(
      { ...seconds, read: (found, at) => (found === '' ? WAIT_SECONDS : seconds.read(found, at)) },
      null,
    ),
    `Responds when something changes, or with status 204 after this many seconds (${WAIT_SECONDS} if no number is given).`,
  ),
  watch: described(flag, 'Streams every change as a server-sent event.'),
  after: described(
    optional(whole(0, REVISION_MAX), null),
    'With `wait` and `watch`: reports changes after this revision. By default, only new changes are reported.',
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
  rev: 'reading old values, not changes: leave out ?wait and ?watch',
  maxAge: 'reading values, not changes: leave out ?wait and ?watch',
  after: '?wait and ?watch',
  wait: 'one response, and ?watch for a stream: use only one of them',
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
