import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createClusterNode, SILENT, startServer } from '@kvorum/server'
import { freePort } from '../freePort.js'
import { configOf } from '../harness.js'

export interface Metric {
  readonly name: string
  readonly type: string
  readonly help: string
}

/** Every metric that a member can expose: those of a real node, with all features on that add metrics of their own. */
export async function allMetrics(): Promise<Metric[]> {
  const directory = mkdtempSync(join(tmpdir(), 'kvorum-metrics-'))
  try {
    const text = await scrape(directory)
    return [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)$/gm)].map(([, name, help, type]) => ({
      name: name!,
      type: type!,
      help: help!,
    }))
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

async function scrape(directory: string): Promise<string> {
  const config = configOf(
    '--listen-client-urls=http://127.0.0.1:0',
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    `--data-dir=${join(directory, 'data')}`,
    `--backup-dirs=${join(directory, 'backups')}`,
  )
  // --dns-listen refuses port 0, and freePort holds the UDP port of its number.
  const services = { ...config.services, dnsListen: [{ host: '127.0.0.1', port: 0 }] }
  const server = await startServer(
    { ...config, services },
    {
      createNode: createClusterNode,
      logger: SILENT,
      fatal: reason => {
        throw new Error(reason)
      },
    },
  )
  try {
    return await (await fetch(`http://127.0.0.1:${server.addresses[0]!.port}/metrics`)).text()
  } finally {
    await server.stop()
  }
}
