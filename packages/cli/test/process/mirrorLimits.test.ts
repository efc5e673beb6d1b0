import t from 'tap'
import { connect } from '#src/connect.js'
import type { Io } from '#src/io.js'
import { run } from '#src/run.js'
import { record } from '../fakes.js'
import { Cluster } from './cluster.js'
import { kvorum } from './program.js'

t.setTimeout(180_000)

const BYTES_MAX = 100_000
const cluster = await Cluster.start(t, { nodes: 1, flags: [`--max-request-bytes=${BYTES_MAX}`] })
const ENDPOINT = cluster.endpoints[0]!
const ENDPOINTS = `--endpoints=${ENDPOINT}`
const COPIED = 'Error: everything is copied'

/** Mirrors one prefix to another, until it starts to watch. */
async function mirror(from: string, to: string, ...flags: string[]): Promise<string> {
  const { io, err } = record()
  const connectOnce: Io['connect'] = async options => ({
    ...(await connect(options)),
    watch: () => {
      throw new Error('everything is copied')
    },
  })
  const patience = ['--command-timeout=60s', '--dial-timeout=60s']
  const argv = ['make-mirror', ENDPOINT, ENDPOINTS, `--prefix=${from}`, `--dest-prefix=${to}`]
  await run({ ...io, connect: connectOnce }, [...argv, ...patience, ...flags])
  return err()
}

/** `spare`: how many bytes the request stays below the limit. The key and the value each have a tag and a length. */
async function put(key: string, spare: number): Promise<void> {
  const input = 'v'.repeat(BYTES_MAX - key.length - 6 - spare)
  const { status, stderr } = await kvorum([ENDPOINTS, 'put', key], { input })
  if (status !== 0) throw new Error(stderr)
}

const contentOf = async (prefix: string): Promise<string> =>
  (await kvorum([ENDPOINTS, 'export', '--prefix', prefix])).stdout.replaceAll(prefix, '')

t.test('a mirror keeps within the request size of the destination', async t => {
  await put('a/1', 40_000)
  await put('a/2', 40_000)
  await put('a/3', 60)
  t.equal(await mirror('a/', 'b/', '--name=m'), COPIED)
  t.ok((await contentOf('b/')) === (await contentOf('a/')))
  t.match(await contentOf('kvorum/mirrors/'), /revision\\":[1-9]/, 'the position follows by itself')
  await put('a/4', 0)
  t.equal(await mirror('a/', 'c/'), COPIED)
  t.ok((await contentOf('c/')) === (await contentOf('a/')))
})

t.test('a mirror names the key that the destination refuses', async t => {
  await put('d/1', 40_000)
  await put('d/2', 0)
  const refused = (key: string): string =>
    'Error: etcdserver: request is too large\n' +
    `The destination refused to write the key "${key}". Restart its members with a higher --max-request-bytes.`
  t.equal(await mirror('d/', 'longer/'), refused('longer/2'))
  t.equal(await mirror('d/', 'e/', '--name=n'), refused('e/2'))
})
