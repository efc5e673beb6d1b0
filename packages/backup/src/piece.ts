import { createHash } from 'node:crypto'
import type { Revision } from '@kvorum/model'

/** The newest revision that a cluster had at a time, in milliseconds since 1970. */
export interface RevisionTime {
  readonly revision: Revision
  readonly time: number
}

/**
 * One file of a backup, and the note about it that lies beside it:
 *
 *     000001-full.db      000001.json     everything, as a snapshot file of etcd's format
 *     000002-changes.db   000002.json     what was changed after the file before, and users, leases and alarms as they were
 */
export interface Piece {
  readonly number: number
  readonly kind: 'full' | 'changes'
  /** In hexadecimal. */
  readonly cluster: string
  /** The earliest revision that it can restore; of changes, that of the file before. */
  readonly since: Revision
  readonly revision: Revision
  /** In milliseconds since 1970. */
  readonly takenAt: number
  readonly bytes: number
  /** Of all but its own place at the end of the file, before it was encrypted or spread. */
  readonly sha256: string
  readonly encrypted: boolean
  /** Of the cluster's history at `revision`; '': not known. */
  readonly fingerprint: string
  readonly times: readonly RevisionTime[]
}

const FORMAT = 1
const NUMBER_DIGITS = 6

const numberText = (number: number): string => String(number).padStart(NUMBER_DIGITS, '0')

export const fileNameOf = ({ number, kind }: Pick<Piece, 'number' | 'kind'>): string =>
  `${numberText(number)}-${kind}.db`

export const noteNameOf = ({ number }: Pick<Piece, 'number'>): string => `${numberText(number)}.json`

/** Null: the name is not that of a note. */
export function numberOfNote(name: string): number | null {
  const [, digits] = /^(\d{6,})\.json$/.exec(name) ?? []
  return digits === undefined ? null : Number(digits)
}

export const isFileName = (name: string): boolean => /^\d{6,}-(full|changes)\.db$/.test(name)

/** Of a file or its note; null: the name is neither. */
export const numberOf = (name: string): number | null =>
  isFileName(name) ? Number.parseInt(name, 10) : numberOfNote(name)

export const NEWER = 'was written by a newer version of kvorum'

export function encodePiece({ times, ...piece }: Piece): string {
  const text = JSON.stringify({
    format: FORMAT,
    ...piece,
    times: times.map(({ revision, time }) => [revision, time]),
  })
  return `${text.slice(0, -1)},"check":"${checkOf(text)}"}\n`
}

/** A string says what is wrong with the note, behind its name. */
export function decodePiece(text: string): Piece | string {
  const [, body, check] = /^(.*),"check":"([0-9a-f]{64})"\}\s*$/s.exec(text) ?? []
  if (body === undefined || check !== checkOf(`${body}}`)) return 'is damaged, or was changed'
  const { format, times, ...piece } = JSON.parse(`${body}}`) as Omit<Piece, 'times'> & {
    readonly format: number
    readonly times: readonly (readonly [Revision, number])[]
  }
  if (format !== FORMAT) return NEWER
  return { ...piece, times: times.map(([revision, time]) => ({ revision, time })) }
}

const checkOf = (text: string): string => createHash('sha256').update(text).digest('hex')
