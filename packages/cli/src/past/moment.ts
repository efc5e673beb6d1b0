import { periodOf } from '@kvorum/backup'
import { KvorumError, type KvorumErrorCode } from '@kvorum/client'
import type { Connection } from '../connection.js'
import { FAILED } from '../exitStatus.js'
import type { Flag } from '../flag.js'
import { accepted, rejected, type Parsed } from '../parsed.js'
import { whyMisread } from './misread.js'

/** A moment in the past, as somebody has written it. */
export type Moment =
  | { readonly kind: 'revision'; readonly revision: number }
  /** In milliseconds since 1970, given the time of now. */
  | { readonly kind: 'time'; readonly at: (now: number) => number }

const AGO = /\s*ago$/i
const CLOCK =
  /^(?:(today|yesterday)\s+(?:at\s+)?)?(\d{1,2})(?::(\d{2})(?::(\d{2}))?)?\s*([ap]m)?\s*(z|utc|gmt)?$/
const ISO =
  /^(\d{4}-\d{2}-\d{2})(?:[t ]+(\d{1,2}:\d{2}(?::\d{2}(?:[.,]\d+)?)?)\s*(z|utc|gmt|[+-]\d{2}(?::?\d{2})?)?)?$/i
/** systemd writes it before an ISO date. */
const WEEKDAY = /^(?:mon|tue|wed|thu|fri|sat|sun)\s+/i
/** As programs such as `date` write it. */
const WORDS = /^(?=.*\b(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))(?=.*\b\d{4}\b)/i

/** Null: it is no time. Without a zone it is meant as the clock here shows it. */
export function timeOf(written: string): ((now: number) => number) | null {
  const text = written.trim()
  const ago = text.toLowerCase() === 'now' ? 0 : periodOf(text.replace(AGO, ''))
  if (ago !== null) return now => Math.max(0, now - ago)
  const clock = CLOCK.exec(text.toLowerCase())
  if (clock !== null) return lastTimeOf(clock)
  const found = dateOf(text)
  return Number.isNaN(found) ? null : () => found
}

/** Without a day, `14:05` is the last time that the clock showed it. */
function lastTimeOf([, day, hour, minute, second, half, utc]: RegExpExecArray):
  ((now: number) => number) | null {
  const [given, minutes, seconds] = [Number(hour), Number(minute ?? 0), Number(second ?? 0)]
  const isHour = half === undefined ? minute !== undefined && given <= 23 : given >= 1 && given <= 12
  if (!isHour || minutes > 59 || seconds > 59) return null
  const hours = half === undefined ? given : (given % 12) + (half === 'pm' ? 12 : 0)
  return now => {
    const daysAgo = (days: number): number =>
      new Date(now)[utc === undefined ? 'setHours' : 'setUTCHours'](hours - 24 * days, minutes, seconds, 0)
    return daysAgo(day === 'yesterday' || (day === undefined && daysAgo(0) > now) ? 1 : 0)
  }
}

/** Such as `10m`, which means another moment each time it is used. */
export function isRelative(when: Moment): boolean {
  const now = Date.now()
  return when.kind === 'time' && when.at(now + 1) - when.at(now) === 1
}

function dateOf(text: string): number {
  const [, day, clock = '00:00', zone = ''] = ISO.exec(text.replace(WEEKDAY, '')) ?? []
  if (day === undefined) return WORDS.test(text) && whyMisread(text) === null ? Date.parse(text) : Number.NaN
  // Other programs' 30 February is 2 March.
  if (!new Date(`${day}T00:00Z`).toJSON()?.startsWith(day)) return Number.NaN
  const offset = /^[a-z]+$/i.test(zone)
    ? 'Z'
    : zone.replace(/^...$/, '$&00').replace(/^(...):?(..)$/, '$1:$2')
  return Date.parse(`${day}T${clock.replace(',', '.').replace(/^\d:/, '0$&')}${offset}`)
}

const EXAMPLES = 'such as 14:05, "2026-03-01 14:05", 2026-03-01T14:05:00Z or 10m'

/** `wanted`: what the flag takes, for the message. */
export function parseTime(text: string, wanted = 'a time'): Parsed<Moment> {
  const at = timeOf(text)
  return at === null
    ? rejected(whyMisread(text) ?? `must be ${wanted} ${EXAMPLES} for ten minutes ago`, FAILED)
    : accepted({ kind: 'time', at })
}

const parseMoment = (text: string): Parsed<Moment> => {
  if (/^\d+$/.test(text)) {
    const revision = Number(text)
    return Number.isSafeInteger(revision)
      ? accepted({ kind: 'revision', revision })
      : rejected('must be a whole number', FAILED)
  }
  return parseTime(text, 'a revision, or a time')
}

const flagOf = (
  argument: string,
  help: string,
  parse: (text: string) => Parsed<Moment>,
): Flag<Moment | null> => ({ kind: 'value', argument, help, fallback: null, parse })

export const time = (help: string): Flag<Moment | null> => flagOf('time', help, text => parseTime(text))
/** A revision or a time. */
export const moment = (help: string): Flag<Moment | null> => flagOf('revision or time', help, parseMoment)

/** The revision that was the newest then. Throws, with advice, if `key` cannot be read at it. */
export async function revisionOf(connection: Connection, when: Moment, key: Uint8Array): Promise<number> {
  const revision =
    when.kind === 'revision' ? when.revision : await revisionAt(connection, when.at(Date.now()))
  await connection.call('etcdserverpb.KV/Range', { key, revision, count_only: true }).catch(
    explaining({
      ERR_KV_COMPACTED: `revision ${revision} has been compacted. If you have a backup, use kvorum backup restore --at.`,
      ERR_KV_FUTURE_REVISION: `the cluster has not reached revision ${revision}. If you meant a time, use a form ${EXAMPLES}.`,
    }),
  )
  return revision
}

const explaining =
  (texts: Readonly<Record<KvorumErrorCode, string>>) =>
  (cause: unknown): never => {
    const text = cause instanceof KvorumError ? texts[cause.code] : undefined
    throw text === undefined ? cause : new Error(text, { cause })
  }

async function revisionAt(connection: Connection, asked: number): Promise<number> {
  const shown = new Date(asked).toISOString()
  if (asked > Date.now()) throw new Error(`${shown} is in the future`)
  const { found, known_since: since } = await connection
    .call('kvorum.v1.Past/RevisionAt', { time: Math.max(0, Math.floor(asked)) })
    .catch(
      explaining({
        ERR_KV_UNIMPLEMENTED:
          'this server is an etcd or an older kvorum, and does not record times. Use a revision.',
      }),
    )
  if (found !== null) return found.revision
  const reason =
    since === 0
      ? 'the cluster has not recorded any times yet'
      : `the cluster's records begin at ${new Date(since).toISOString()}`
  throw new Error(`cannot go back to ${shown}: ${reason}`)
}
