import { defineCommand } from '../command.js'
import { DONE } from '../exitStatus.js'
import { KEY_FLAG } from '../encryptionKey.js'
import { count } from '../flag.js'
import { factsText, FORMAT_FLAG, type FileFormat } from '../format/facts.js'
import { loadServer } from '../loadServer.js'
import { accepted } from '../parsed.js'

const FLAGS = {
  ...FORMAT_FLAG,
  ...KEY_FLAG,
  rev: count('revision', "Hash up to this revision; 0 is the file's latest."),
} as const

interface Prepared {
  readonly file: string
  readonly revision: number
  readonly format: FileFormat
  readonly keyFile: string
}

export const hashkv = defineCommand<typeof FLAGS, Prepared>({
  name: 'hashkv',
  usage: '<file> [flags]',
  summary: 'Prints the hash of the data in a snapshot file, or in the database file of an etcd.',
  details:
    'Simple output: hash, revision, compacted revision. An etcd with this data has the same hash (endpoint hashkv).\n' +
    'kvorum members use a different hash, which is only comparable between them.',
  flags: FLAGS,
  ignoresGlobals: true,
  rest: { least: 1, most: 1 },
  prepare: ({ rest: [file = ''], flags }) =>
    accepted({
      file,
      revision: flags.rev,
      format: flags['write-out'],
      keyFile: flags['encryption-key-file'],
    }),
  run: async (io, { file, revision, format, keyFile }) => {
    const { snapshotHashKv } = await loadServer()
    const found = await snapshotHashKv(file, revision, keyFile)
    const { hash, hashRevision, compactRevision } = found
    const text = factsText(format, {
      json: found,
      fields: { Hash: hash, HashRevision: hashRevision, CompactRevision: compactRevision },
      row: {
        HASH: String(hash),
        'HASH REVISION': String(hashRevision),
        'COMPACT REVISION': String(compactRevision),
      },
    })
    io.write(`${text}\n`)
    return DONE
  },
})
