import { concatBytes, decodeInstance, isHealthy, SERVICES, utf8 } from '@kvorum/model'
import { BoundedQueue } from '../boundedQueue.js'
import type { Entry } from '../entry.js'
import { KvorumError } from '../error.js'
import type { Bytes } from '../keys.js'
import type { Keyspace } from '../keyspace.js'
import { linkSignals } from '../linkedSignal.js'
import { checkNames } from '../optionNames.js'
import { folderOf } from './place.js'
import { viewOf, type ViewOptions } from './view.js'

/** One server of a service. */
export interface Instance {
  /** host:port, or any other address that its clients understand. */
  readonly address: string
  /** Any JSON value. */
  readonly metadata?: unknown
  /** Its relative share of the traffic, from 0 to 65535. Default: 1. */
  readonly weight?: number
  /** The zone it runs in, such as `eu-1a`. */
  readonly zone?: string
  readonly tags?: readonly string[]
}

/**
 * The healthy instances, and again after every change: those that registered with a check or over HTTP, and those without. Keys that
 * others have put there and that say nothing of one are left out.
 */
export async function* instancesOf(
  db: Keyspace,
  service: Bytes,
  options: ViewOptions,
): AsyncGenerator<readonly Instance[], void, undefined> {
  checkNames('view', options)
  const plain = folderOf('the name of a service', service)
  const folders = [plain, concatBytes(utf8(SERVICES), plain)]
  // A view keeps the entries that have not changed, so each is decoded once.
  const decoded = new WeakMap<Entry, Instance | null>()
  for await (const entries of viewOfAll(db, folders, options)) {
    for (const entry of entries) if (!decoded.has(entry)) decoded.set(entry, instanceIn(entry))
    yield entries.map(entry => decoded.get(entry) ?? null).filter(instance => instance !== null)
  }
}

function instanceIn({ value }: Entry): Instance | null {
  const found = decodeInstance(value)
  if (found === null || !isHealthy(found)) return null
  const { check: _check, health: _health, ...instance } = found
  return instance
}

type View<End = void> = AsyncGenerator<readonly Entry[], End, undefined>
type FolderView = View<'denied' | 'closed'>
type Asked = Promise<{ view: FolderView; step: Awaited<ReturnType<FolderView['next']>> }>

/** Views of several folders as one. A folder that the user may not read is left out, if there is another. */
async function* viewOfAll(db: Keyspace, folders: readonly Uint8Array[], options: ViewOptions): View {
  const over = new AbortController()
  const { signal, unlink } = linkSignals(options.signal, over.signal)
  const known = new Map<FolderView, readonly Entry[] | null>()
  const next = new Map<FolderView, Asked>()
  // Not Promise.race: the promise of a folder that stays quiet would keep every list that won against it.
  const settled = new BoundedQueue<Asked>(folders.length)
  const ask = (view: FolderView): void => {
    const asked = view.next().then(step => ({ view, step }))
    const report = (): Promise<void> => settled.push(asked)
    void asked.then(report, report)
    next.set(view, asked)
  }
  let allowed = folders.length
  for (const prefix of folders) {
    const view = allowedView(viewOf(db, { prefix }, { ...options, signal }), () => --allowed)
    known.set(view, null)
    ask(view)
  }
  try {
    while (next.size > 0) {
      const { view, step } = await (await settled.next()).value!
      if (step.done === true) {
        if (signal.aborted || step.value === 'closed') return
        next.delete(view)
        known.delete(view)
      } else {
        known.set(view, step.value)
        ask(view)
      }
      const all = [...known.values()]
      if (all.length > 0 && all.every(entries => entries !== null)) yield all.flat()
    }
  } finally {
    over.abort()
    unlink()
    await Promise.allSettled(next.values())
  }
}

/** Returns why the view has ended. Being denied its keys is an error only if there is no other view. */
async function* allowedView(view: View, othersLeft: () => number): FolderView {
  try {
    yield* view
    return 'closed'
  } catch (error) {
    const isDenied = error instanceof KvorumError && error.code === 'ERR_KV_PERMISSION_DENIED'
    if (!isDenied || othersLeft() === 0) throw error
    return 'denied'
  }
}
