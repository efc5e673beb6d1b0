import { existsSync, readdirSync, statSync, type Dirent } from 'node:fs'
import { join, resolve, sep } from 'node:path'
import { LIMITS } from '@kvorum/model'
import { findEtcd } from './takeover/etcdDirectory.js'

/** What was in a directory before kvorum came to it. */
export type FoundData =
  /** Nothing that anybody could miss. */
  | { readonly kind: 'nothing' }
  /** A node's data, or a restore that was begun. `besides`: also an etcd's, which nobody serves. */
  | { readonly kind: 'own'; readonly besides: string | null }
  /** Not here but in `path`, a folder of it. */
  | { readonly kind: 'ownBelow'; readonly path: string }
  /** An etcd's data; `path` is its data directory. */
  | { readonly kind: 'etcd'; readonly path: string }
  /** Something else: `path` is one file of it. */
  | { readonly kind: 'other'; readonly path: string }

/** The folder of a node's log and state, and the one in which they are made by a restore. */
export const STORE = 'store-0'
export const RESTORING = 'restoring'
/** How the name of a store begins that its member has given up. */
export const REPLACED = 'replaced-'
/** What a member that ran here leaves beside its store. */
const LEFT_BEHIND = new RegExp(`^(events(-before)?\\.jsonl|revision-times(\\.new)?|${REPLACED}[-\\dT.]+Z)$`)
/** Made before the store where certificates are to be made. */
const CERTIFICATES = 'certificates'

/** What file systems and desktops put into a directory by themselves; names with a dot in front are theirs, too. */
const OF_SYSTEMS =
  /^(\..*|lost\+found|System Volume Information|\$RECYCLE\.BIN|Thumbs\.db|desktop\.ini|a?quota\.(user|group))$/i
/** What people keep beside the data of a server: settings, certificates, output, process ids. */
const OF_OPERATORS =
  /^(README.*|.*\.(ya?ml|conf|cfg|env|pem|crt|cer|key|csr|pub|pid|sock|lock|out|err)|.*[^\d.].*\.log([.-].*)?)$/i

/** Whether a member has begun here: from then on its directory knows who it is. */
export function isBegun(path: string): boolean {
  try {
    return readdirSync(join(path, STORE, 'log')).some(name => name.endsWith('.wal'))
  } catch {
    return false
  }
}

/**
 * `named`: files that this server's own settings name, which may lie here. Throws what the file system throws for
 * `path` itself.
 */
export function findData(path: string, named: readonly string[] = []): FoundData {
  const entries = readdirSync(path, { withFileTypes: true })
  const has = (name: string): boolean => entries.some(entry => entry.name === name)
  const hasEtcd = findEtcd(path) !== null
  if (has(STORE) || has(RESTORING)) return { kind: 'own', besides: hasEtcd ? path : null }
  const folders = entries
    .filter(entry => !OF_SYSTEMS.test(entry.name) && isFolder(entry, join(path, entry.name)))
    .slice(0, LIMITS.foundEntriesMax)
    .map(({ name }) => join(path, name))
  const below = folders.find(folder => existsSync(join(folder, STORE)))
  if (below !== undefined) return { kind: 'ownBelow', path: below }
  const etcd = hasEtcd ? path : folders.find(folder => findEtcd(folder) !== null)
  if (etcd !== undefined) return { kind: 'etcd', path: etcd }
  const known = new Set(named.map(file => resolve(file)))
  const other = firstOther(
    path,
    entries.filter(({ name }) => name !== CERTIFICATES && !LEFT_BEHIND.test(name)),
    known,
  )
  return other === null ? { kind: 'nothing' } : { kind: 'other', path: other }
}

/** Folders count by what is in them: packages and charts make empty trees. */
function firstOther(path: string, entries: readonly Dirent[], known: ReadonlySet<string>): string | null {
  let left = LIMITS.foundEntriesMax
  const waiting = entries.map(entry => ({ entry, path: join(path, entry.name) }))
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { entry, path: at } = next
    if (OF_SYSTEMS.test(entry.name) || known.has(resolve(at))) continue
    if (left-- === 0) return at
    if (isFolder(entry, at)) {
      const within = entriesOf(at)
      if (within === null) return at
      waiting.push(...within.map(each => ({ entry: each, path: join(at, each.name) })))
    } else if (!OF_OPERATORS.test(entry.name)) return at
  }
  return null
}

/** Also where it lies elsewhere. Links that lead in a circle end with the bound on names. */
function isFolder(entry: Dirent, path: string): boolean {
  if (!entry.isSymbolicLink()) return entry.isDirectory()
  try {
    return statSync(path).isDirectory()
  } catch {
    return false
  }
}

/** Null: it cannot be read. */
function entriesOf(path: string): readonly Dirent[] | null {
  try {
    return readdirSync(path, { withFileTypes: true })
  } catch {
    return null
  }
}

/** Every text in the settings that is the path of something below `directory`. */
export function filesNamedBelow(directory: string, settings: unknown): string[] {
  const below = resolve(directory) + sep
  if (typeof settings === 'string') return resolve(settings).startsWith(below) ? [settings] : []
  if (settings === null || typeof settings !== 'object' || ArrayBuffer.isView(settings)) return []
  return Object.values(settings).flatMap(value => filesNamedBelow(directory, value))
}
