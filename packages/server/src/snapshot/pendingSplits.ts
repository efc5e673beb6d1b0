import { readFileSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { compareBytes, groupId, utf8, type KvNode } from '@kvorum/model'
import { encodeMetaCommand } from '@kvorum/placement'
import { STORE } from '../foundData.js'
import type { Logger } from '../logging.js'
import { trusted } from '../services/trusted.js'

const FILE = 'splits.json'
const LOOK_MS = 500

/** A restore makes one shard; where it is to be cut, is written beside the data. */
export async function rememberSplits(store: string, keys: readonly string[]): Promise<void> {
  if (keys.length > 0) await writeFile(join(store, FILE), JSON.stringify(keys), { mode: 0o600, flush: true })
}

/** Cuts the shards of a restored cluster as it was asked for: the leader does it, and the others forget it when it is done. */
export class PendingSplits {
  readonly #node: KvNode
  readonly #path: string
  readonly #logger: Logger
  #timer: NodeJS.Timeout | undefined

  constructor({ node, logger }: { readonly node: KvNode; readonly logger: Logger }, dataDir: string) {
    this.#node = trusted({ node }).node
    this.#path = join(dataDir, STORE, FILE)
    this.#logger = logger
    const keys = readKeys(this.#path)
    if (keys.length === 0) return
    this.#timer = setInterval(() => void this.#look(keys), LOOK_MS)
    this.#timer.unref()
  }

  close(): void {
    clearInterval(this.#timer)
  }

  async #look(keys: readonly Uint8Array[]): Promise<void> {
    const shards = this.#node.shards()?.shards ?? []
    if (shards.length === 0) return
    const at = keys.find(key => !shards.some(({ range }) => compareBytes(range.start, key) === 0))
    if (at === undefined) {
      this.close()
      await rm(this.#path, { force: true })
      return
    }
    const leads = this.#node.status().groups.some(({ group, isLeader }) => group === groupId(0) && isLeader)
    if (!leads || shards.some(({ operation }) => operation.kind !== 'none')) return
    const command = encodeMetaCommand({ kind: 'splitShard', at, group: null })
    const split = await this.#node.request({ kind: 'meta', command })
    if (!split.ok && split.error.code === 'splitKeyInvalid') {
      this.#logger.warn({ key: at }, 'A restored shard cannot be split at this key')
      this.close()
    }
  }
}

function readKeys(path: string): readonly Uint8Array[] {
  try {
    return (JSON.parse(readFileSync(path, 'utf8')) as string[]).map(utf8)
  } catch {
    return []
  }
}
