import { spawn, type ChildProcess } from 'node:child_process'
import t, { type Test } from 'tap'
import { Cluster } from './cluster.js'
import { cleanEnvironment, KVORUM, kvorum } from './program.js'
import { holds } from './until.js'

t.setTimeout(180_000)

interface Running {
  readonly child: ChildProcess
  readonly said: () => string
  readonly ended: Promise<number | null>
}

/** A mirror of everything below `app/`, which goes on until it is killed. */
function begin(t: Test, source: string, destination: string, more: readonly string[] = []): Running {
  const argv = ['make-mirror', destination, '--endpoints', source, '--prefix=app/', '--name=spare', ...more]
  const child = spawn(process.execPath, [KVORUM, ...argv], { env: cleanEnvironment() })
  let said = ''
  const hear = (piece: Buffer): void => void (said += String(piece))
  child.stdout.on('data', hear)
  child.stderr.on('data', hear)
  const ended = new Promise<number | null>(resolve => child.once('close', resolve))
  t.teardown(() => void child.kill('SIGKILL'))
  return { child, said: () => said, ended }
}

t.test('a mirror with a name goes on after a kill, and corrects what differs', async t => {
  const [here, there] = [await Cluster.start(t, { nodes: 1 }), await Cluster.start(t, { nodes: 1 })]
  const [source, destination] = [here.endpoints[0]!, there.endpoints[0]!]
  const at = (endpoint: string, ...argv: string[]) => kvorum([...argv, '--endpoints', endpoint])
  const copied = (): Promise<true> =>
    holds('both are the same', async () => {
      const [a, b] = await Promise.all(
        [source, destination].map(endpoint => at(endpoint, 'get', 'app/', '--prefix')),
      )
      return a!.stdout === b!.stdout
    })

  await at(source, 'put', 'app/1', 'one')
  await at(source, 'put', 'other', 'not copied')
  const first = begin(t, source, destination)
  await copied()
  await at(source, 'put', 'app/2', 'two')
  await copied()
  await holds('it to tell its lag', async () => /up to date \d+ s ago, at revision \d/.test(first.said()))
  first.child.kill('SIGKILL')
  await first.ended

  await at(source, 'del', 'app/1')
  const { stdout } = await at(source, 'put', 'app/3', 'three', '-w', 'json')
  const { header } = JSON.parse(stdout) as { header: { revision: number } }
  const second = begin(t, source, destination, ['--compare-every=1s'])
  await copied()
  t.notMatch(second.said(), 'corrected', 'its history was still there')
  await at(destination, 'put', 'app/2', 'changed by somebody')
  await at(source, 'put', 'app/4', 'four')
  await holds('the difference is corrected', async () => {
    await at(source, 'put', 'app/4', 'again')
    return second.said().includes('1 key was corrected')
  })
  await copied()
  second.child.kill('SIGKILL')
  await second.ended

  await at(source, 'del', 'app/2')
  await at(source, 'put', 'app/5', 'five')
  await at(source, 'compaction', String(header.revision + 4))
  const third = begin(t, source, destination)
  await copied()
  const other = begin(t, source, destination)
  let status: number | null | undefined
  void Promise.race([third.ended, other.ended]).then(code => (status = code))
  // The one that was there first hears of the other when it has something to write.
  await holds('one of them to end', async () => {
    await at(source, 'put', 'app/6', 'six')
    return status !== undefined
  })
  t.equal(status, 1)
  t.match(third.said() + other.said(), 'another mirror with the name spare')
  t.equal((await at(destination, 'get', 'other')).stdout, '')
})

t.test('a new mirror overwrites nothing unless it is told to', async t => {
  const [here, there] = [await Cluster.start(t, { nodes: 1 }), await Cluster.start(t, { nodes: 1 })]
  const [source, destination] = [here.endpoints[0]!, there.endpoints[0]!]
  await kvorum(['put', 'app/old', 'x', '--endpoints', destination])
  const refused = begin(t, source, destination)
  t.equal(await refused.ended, 1)
  t.match(refused.said(), 'the destination already has 1 key there; give --replace')
  begin(t, source, destination, ['--replace'])
  await holds('it is replaced', async () => {
    const { stdout } = await kvorum(['get', 'app/', '--prefix', '--endpoints', destination])
    return stdout === ''
  })
})

t.test('a mirror that ended before everything was copied goes on', async t => {
  const [here, there] = [await Cluster.start(t, { nodes: 1 }), await Cluster.start(t, { nodes: 1 })]
  const [source, destination] = [here.endpoints[0]!, there.endpoints[0]!]
  const put = (endpoint: string, key: string, value: string) =>
    kvorum(['put', key, value, '--endpoints', endpoint])
  await put(source, 'app/1', 'one')
  await put(source, 'app/2', 'two')
  await put(destination, 'app/1', 'one')
  await put(destination, 'kvorum/mirrors/spare', '{"revision":0,"writer":"an earlier start"}')
  begin(t, source, destination)
  await holds('the rest is there', async () => {
    const { stdout } = await kvorum(['get', 'app/', '--prefix', '--endpoints', destination])
    return stdout === 'app/1\none\napp/2\ntwo\n'
  })
})
