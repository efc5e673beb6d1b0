import { existsSync } from 'node:fs'
import type { Recovery, RecoveryRequest } from '@kvorum/server'
import { defineCommand } from '../command.js'
import { DONE } from '../exitStatus.js'
import { choice, optionalCount, text, toggle } from '../flag.js'
import { recoveryText } from '../format/recovery.js'
import type { Io } from '../io.js'
import { loadServer } from '../loadServer.js'
import { accepted, rejected } from '../parsed.js'
import { startProgress } from '../progress.js'
import { saveSnapshot, type Piece } from '../snapshotFile.js'
import { encryptingWith } from './snapshot.js'

const FLAGS = {
  plan: toggle('Only show what may be missing.'),
  out: text('file', 'Snapshot file to create.'),
  rev: optionalCount('revision', 'Leave out all writes after this revision.', {
    least: 1,
    most: Number.MAX_SAFE_INTEGER,
  }),
  'without-lost-shards': toggle('Continue even if no copy of some shards is left.'),
  'encryption-key-file': text(
    'file',
    'Keys of all the data directories. The first one encrypts the snapshot file.',
  ),
  'write-out': choice({ simple: 'simple', json: 'json' }, 'simple', 'Output format (also -w).'),
} as const

interface Prepared extends RecoveryRequest {
  /** Null: only the plan is shown. */
  readonly file: string | null
  readonly acceptsLost: boolean
  readonly asJson: boolean
}

export const recover = defineCommand<typeof FLAGS, Prepared>({
  name: 'recover',
  usage: '<data directory>... (--plan | --out <file>) [flags]',
  summary: 'Rescues the data of a cluster that has lost most of its members for good.',
  details:
    'Stop all members that are left, and name their data directories, or copies of them. They are not changed. The best\n' +
    'copy of each shard goes into a snapshot file, with a record of what may be missing. Create a new cluster from it with\n' +
    '`kvorum snapshot restore`.',
  flags: FLAGS,
  ignoresGlobals: true,
  rest: { least: 1, most: Infinity },
  prepare: ({ rest, flags }) =>
    !flags.plan && flags.out === ''
      ? rejected('add --plan to see what may be missing, or --out FILE to save what is left')
      : accepted({
          directories: rest,
          keyFile: flags['encryption-key-file'],
          upTo: flags.rev,
          file: flags.plan ? null : flags.out,
          acceptsLost: flags['without-lost-shards'],
          asJson: flags['write-out'] === 'json',
        }),
  run: async (io, prepared) => {
    const { file, asJson } = prepared
    if (file !== null && existsSync(file)) throw new Error(`${file} already exists. Choose another name.`)
    const { withRecovery } = await loadServer()
    await withRecovery(prepared, async recovery => {
      io.write(`${asJson ? JSON.stringify(recovery.plan) : recoveryText(recovery.plan)}\n`)
      if (file !== null) await save(io, recovery, file, prepared)
    })
    return DONE
  },
})

async function save(
  io: Io,
  { plan, content }: Recovery,
  file: string,
  { acceptsLost, keyFile }: Prepared,
): Promise<void> {
  if (!acceptsLost && plan.shards.some(({ kind }) => kind === 'lost'))
    throw new Error(
      'no copy of some shards is left, so nothing was saved. Name more data directories, or add --without-lost-shards.',
    )
  const progress = startProgress(io, 'bytes')
  try {
    await saveSnapshot(
      file,
      piecesOf(content()),
      amount => progress.tell({ amount }),
      await encryptingWith(keyFile),
    )
  } finally {
    progress.clear()
  }
  io.say(
    `Saved revision ${plan.revision} in ${file}. Next, for each member of the new cluster: kvorum snapshot restore ${file} ...`,
  )
}

async function* piecesOf(content: AsyncIterable<Uint8Array>): AsyncGenerator<Piece, void, undefined> {
  for await (const blob of content) yield { blob, version: '', remaining_bytes: 0 }
}
