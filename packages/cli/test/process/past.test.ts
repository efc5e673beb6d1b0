import t from 'tap'
import { Cluster } from './cluster.js'
import { put } from './moving.js'
import { kvorum } from './realEtcd.js'
import { clientOf } from './replacement.js'

t.setTimeout(180_000)

t.test('The past of keys: their versions, what changed, and the way back', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const run = async (...argv: string[]): Promise<string> => {
    const { status, stdout, stderr } = await kvorum('--endpoints', cluster.endpoints.join(), ...argv)
    t.equal(status, 0, `${argv.join(' ')}: ${stderr}`)
    return stdout
  }
  const revisionOf = async (...argv: string[]): Promise<number> =>
    (JSON.parse(await run(...argv, '-w', 'json')) as { header: { revision: number } }).header.revision
  const first = await revisionOf('put', 'app/a', '1')
  await run('put', 'app/b', '"two"\n')
  await run('put', 'app/c', 'three')
  const second = await revisionOf('put', 'app/a', '2')
  await run('del', 'app/a')
  await run('put', 'app/a', '4')
  await run('del', 'app/b')
  await run('put', 'app/d', 'new')
  await run('put', 'app/c', 'three')
  await run('put', 'other', 'x')

  t.same((await run('history', 'app/a')).split('\n'), [
    `${second + 2}  version 1  "4"`,
    `${second + 1}  deleted`,
    `${second}  version 2  "2"`,
    `${first}  version 1  "1"`,
    '',
  ])
  t.match(
    await run('history', 'app/b', '-w', 'json'),
    /^{"revision":\d+}\n{"revision":\d+,"version":1,"value":"\\"two\\"\\n"}\n$/,
  )
  t.equal(await run('history', 'nothing'), '')

  const difference = [
    '- {"key":"app/a","value":"2"}',
    '+ {"key":"app/a","value":"4"}',
    '- {"key":"app/b","value":"\\"two\\"\\n"}',
    '+ {"key":"app/d","value":"new"}',
    '',
  ]
  t.same((await run('diff', '--prefix', 'app/', '--from', `${second}`)).split('\n'), difference)
  t.equal(await run('diff', 'app/c', '--from', `${second}`), '', 'the same value again is no difference')
  const trial = await run('revert', '--prefix', 'app/', '--to', `${second}`, '--dry-run')
  t.match(trial, /^- {"key":"app\/a","value":"4"}\n\+ {"key":"app\/a","value":"2"}\n/)
  t.equal(await run('get', 'app/d', '--print-value-only'), 'new\n', 'a trial changes nothing')

  await run('revert', '--prefix', 'app/', '--to', `${second}`)
  t.equal(await run('diff', '--prefix', 'app/', '--from', `${second}`), '')
  t.equal(await run('get', 'other', '--print-value-only'), 'x\n', 'other keys stay')

  await run('compact', `${second + 1}`)
  const left = await run('history', 'app/a')
  t.match(left, new RegExp(`^\\d+  version 2  "2"\\n${second + 2}  version 1  "4"\\n`))
  const gone = await kvorum('--endpoints', cluster.endpoints.join(), 'revert', 'app/a', '--to', `${first}`)
  t.not(gone.status, 0)
  t.match(gone.stderr, /has been compacted. If you have a backup/)
  t.match(await kvorum('revert', 'app/a'), { status: 128, stderr: /--to is missing/ })

  const client = clientOf(t, cluster.endpoints)
  for (const ID of [1n, 2n]) await client.call('etcdserverpb.Lease/LeaseGrant', { ID, TTL: 600 })
  await put(client, 'leased/1', 'old', 1n)
  const { header } = await put(client, 'leased/2', 'old', 2n)
  await put(client, 'leased/1', 'new', 1n)
  await client.call('etcdserverpb.Lease/LeaseRevoke', { ID: 2n })
  const revert = [
    '--endpoints',
    cluster.endpoints.join(),
    'revert',
    '--prefix',
    'leased/',
    `--to=${header!.revision}`,
  ]
  t.match(await kvorum(...revert), {
    status: 0,
    stderr: /Reverted 2 keys.*\nWarning: "leased\/2" will no longer expire/,
  })
  const { kvs } = await client.call('etcdserverpb.KV/Range', { key: Buffer.from('leased/1') })
  t.equal(kvs[0]!.lease, 1n, 'a lease that is alive is kept')
  t.match(await kvorum(...revert, '--dry-run'), { status: 0, stdout: /^$/ })
  t.match(await kvorum(...revert), { status: 0, stderr: /Reverted 0 keys/ }, 'a second revert writes nothing')

  const lasting = await revisionOf('put', 'lasting', 'same')
  await put(client, 'lasting', 'same', 1n)
  await run('revert', 'lasting', `--to=${lasting}`)
  const reverted = await client.call('etcdserverpb.KV/Range', { key: Buffer.from('lasting') })
  t.equal(reverted.kvs[0]!.lease, 0n, 'a lease is taken back, although the value is the same')
})
