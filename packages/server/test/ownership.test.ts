import t from 'tap'
import { nodeId } from '@kvorum/model'
import { loadConfig, type ServerConfig } from '@kvorum/server'
import { SILENT } from '#src/logging.js'
import { tellWhatCounts } from '#src/node/ownership.js'

const CLUSTER = '--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2,c=http://127.0.0.1:3'

function configOf(...flags: string[]): ServerConfig {
  const argv = ['--name=a', '--initial-advertise-peer-urls=http://127.0.0.1:1', ...flags]
  const loaded = loadConfig({ argv, environment: {}, readFile: () => Buffer.of() })
  if (loaded.kind !== 'run') throw new Error(JSON.stringify(loaded))
  return loaded.config
}

function warningsOf(...flags: string[]): string[] {
  const founded = configOf(CLUSTER, '--initial-cluster-token=first')
  const members = founded.initialCluster.map((member, at) => ({ id: nodeId(BigInt(at + 1)), ...member }))
  const warnings: string[] = []
  const logger = { ...SILENT, warn: (_: object, text: string) => void warnings.push(text) }
  tellWhatCounts(configOf(...flags), logger, members, nodeId(1n), founded)
  return warnings
}

t.test('a restart warns of founding flags that differ, but not of ones that were left out', async t => {
  t.strictSame(warningsOf(CLUSTER, '--initial-cluster-token=first'), [])
  t.strictSame(warningsOf(), [])
  t.match(warningsOf(CLUSTER, '--initial-cluster-token=second'), [/flags differ/])
  t.match(warningsOf('--initial-cluster-token=second'), [/flags differ/])
  t.match(warningsOf(`${CLUSTER},d=http://127.0.0.1:4`), [/flags differ/])
})
