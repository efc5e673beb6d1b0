import { defineCommand } from '../command.js'
import { text, toggle } from '../flag.js'
import { ownerOf } from '../ownerOf.js'
import { accepted, rejected } from '../parsed.js'

const FLAGS = {
  'data-dir': text('path', 'The data directory.'),
  'target-version': text('X.Y', 'Target version of etcd.'),
  force: toggle('Accepted for scripts that use etcdutl; has no effect.'),
} as const

/** What people who know `etcdutl migrate` are looking for is elsewhere, and this says where. */
export const migrate = defineCommand<typeof FLAGS, string>({
  name: 'migrate',
  usage: '--data-dir <path>',
  summary: 'Explains how to migrate a data directory to another version. Changes nothing.',
  flags: FLAGS,
  ignoresGlobals: true,
  rest: { least: 0, most: 0 },
  prepare: ({ flags }) =>
    flags['data-dir'] === '' ? rejected('--data-dir is needed') : accepted(flags['data-dir']),
  run: async (_, path) => {
    const owner = await ownerOf(path)
    throw new Error(
      owner === 'kvorum'
        ? `${path} belongs to kvorum and needs no migration: a newer release updates it when it starts`
        : `${path} is the data directory of an etcd: convert it with kvorum snapshot restore ${path}, or ` +
            'use etcdutl migrate for another version of etcd',
    )
  },
})
