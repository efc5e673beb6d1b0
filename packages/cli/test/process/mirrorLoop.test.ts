import t from 'tap'
import { connect } from '#src/connect.js'
import type { Io } from '#src/io.js'
import { run } from '#src/run.js'
import { record } from '../fakes.js'
import { Cluster } from './cluster.js'
import { kvorum } from './program.js'

t.setTimeout(180_000)

const [one, other] = await Promise.all([Cluster.start(t, { nodes: 1 }), Cluster.start(t, { nodes: 1 })])
const [SOURCE, OTHER] = [one.endpoints[0]!, other.endpoints[0]!]
const STARTED = 'the mirror has started'
const REFUSED = /the destination is the same cluster as the source/

/** Runs a mirror until it starts to watch. All clusters report the same id, as those started with defaults do. */
async function outcomeOf(destination: string, flags: string): Promise<string> {
  const { io, err } = record()
  const connectAlike: Io['connect'] = async options => {
    const real = await connect(options)
    return {
      ...real,
      call: async (name, request) => {
        const response = await real.call(name, request)
        const { header } = response as { header: object }
        return { ...response, header: { ...header, cluster_id: 1n } }
      },
      watch: () => {
        throw new Error(STARTED)
      },
    }
  }
  const argv = [
    'make-mirror',
    destination,
    `--endpoints=${SOURCE}`,
    '--command-timeout=60s',
    '--dial-timeout=60s',
  ]
  await run({ ...io, connect: connectAlike }, [...argv, ...flags.split(' ')])
  return err()
}

t.test('a mirror that would write to its own source is refused, and changes nothing', async t => {
  await kvorum([`--endpoints=${SOURCE}`, 'put', 'a/1', 'v'])
  for (const flags of [
    '--prefix=a/',
    '--dest-prefix=copy/',
    '--prefix=a/ --dest-prefix=a/copy/',
    '--prefix=a/ --no-dest-prefix --name=m --replace',
    '--prefix=kvorum/ --dest-prefix=copy/ --name=m',
  ])
    t.match(await outcomeOf(SOURCE, flags), REFUSED, flags)
  t.equal((await kvorum([`--endpoints=${SOURCE}`, 'get', '', '--prefix'])).stdout, 'a/1\nv\n')
  t.equal((await kvorum([`--endpoints=${SOURCE}`, 'lease', 'list'])).stdout, 'found 0 leases\n')
})

t.test('other keys of the same cluster can be the destination', async t => {
  for (const flags of ['--prefix=b/ --dest-prefix=c/ --name=m', '--prefix=b/ --no-dest-prefix'])
    t.equal(await outcomeOf(SOURCE, flags), `Error: ${STARTED}`, flags)
})

t.test('a mirror to a shorter prefix stops before it overwrites a key of its source', async t => {
  await kvorum([`--endpoints=${SOURCE}`, 'put', 'p/q/x', 'mine'])
  await kvorum([`--endpoints=${SOURCE}`, 'put', 'p/q/q/x', 'other'])
  const flags = '--prefix=p/q/ --dest-prefix=p/'
  t.match(await outcomeOf(SOURCE, flags), REFUSED)
  t.equal((await kvorum([`--endpoints=${SOURCE}`, 'get', 'p/q/x'])).stdout, 'p/q/x\nmine\n')
  t.equal(await outcomeOf(OTHER, flags), `Error: ${STARTED}`)
})

t.test('another cluster with the same id can be the destination', async t => {
  t.equal(await outcomeOf(OTHER, '--prefix=a/'), `Error: ${STARTED}`)
})
