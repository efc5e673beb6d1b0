import t from 'tap'
import { run } from '#src/run.js'
import { pair, record, type Script } from './fakes.js'

async function printed(argv: readonly string[], script: Script = {}) {
  const recorder = record(script)
  const status = await run(recorder.io, ['completion', ...argv])
  return { status, out: recorder.out(), err: recorder.err(), recorder }
}

/** What is offered behind `kvorum`, without what it means. */
const offered = async (line: string, script: Script = {}): Promise<string[]> => {
  const { status, out, err } = await printed(['line', '--', ` ${line}`], script)
  t.strictSame([status, err], [0, ''])
  return out
    .split('\n')
    .filter(Boolean)
    .map(row => row.split('\t')[0]!)
}

t.test('commands, their second words and flags', async t => {
  t.strictSame(await offered('lea'), ['lease'])
  t.strictSame(await offered('lease '), ['grant', 'revoke', 'timetolive', 'list', 'keep-alive'])
  t.strictSame(await offered('lease keep-alive --o'), ['--once'])
  t.strictSame(await offered('get --pre'), ['--prefix'])
  t.strictSame(await offered('--endpoints get:1 get --write'), ['--write-out'])
  t.strictSame(await offered('get k --order '), ['ascend', 'descend'])
  t.strictSame(await offered('get k --order=d'), ['--order=descend'])
  t.strictSame(await offered('snapshot save '), [':file'])
  t.strictSame(await offered('get --cacert '), [':file'])
  t.strictSame(await offered('nonsense '), [])
  t.strictSame(await offered('get a | b'), [])
})

t.test('names that the cluster knows, in the quotes that were begun', async t => {
  const kvs = ['a b', 'a/1', 'a/2', "a'c", 'a\nd'].map(key => pair(key, ''))
  const answers = {
    'etcdserverpb.KV/Range': { kvs },
    'etcdserverpb.Auth/UserList': { users: ['ann', 'bob'] },
    'etcdserverpb.Cluster/MemberList': { members: [{ ID: '255', name: 'n1' }] },
  }
  t.strictSame(await offered('get a', { answers }), ['a\\ b', 'a/', "a\\'c"])
  t.strictSame(await offered("get 'a", { answers }), ['a b', 'a/', "a'\\''c"])
  t.strictSame(await offered('user get b', { answers }), ['bob'])
  t.strictSame(await offered('member remove ', { answers }), ['ff'])
  t.strictSame(await offered('node drain ', { answers }), ['n1'])
  const asked = await printed(['line', '--', ' --endpoints there:1 get a'], { answers })
  t.match(asked.recorder.connects, [{ endpoints: ['there:1'], isHasty: true }])
})

t.test('the next page of keys starts right after a folder whose name is not text', async t => {
  const kvs = [{ key: Buffer.from('a\x80/1', 'latin1').toString('base64') }]
  const answers = { 'etcdserverpb.KV/Range': { kvs, more: true } }
  const { recorder } = await printed(['line', '--', ' get a'], { answers })
  const { key } = recorder.calls[1]!.request as { key: Uint8Array }
  t.equal(Buffer.from(key).toString('latin1'), 'a\x800')
})

t.test('who has no cluster, or may not look, is not disturbed', async t => {
  t.strictSame(await offered('get a', { connectError: new Error('down') }), [])
  t.strictSame(await offered('get a', { answers: { 'etcdserverpb.KV/Range': new Error('denied') } }), [])
  t.strictSame(await offered('--user=joe get a'), [])
})

t.test('every shell has a script', async t => {
  t.match(await printed(['bash']), { status: 0, out: /^complete -F _kvorum kvorum$/m })
  t.match(await printed(['zsh']), { status: 0, out: /^#compdef kvorum\n/ })
  t.match(await printed(['fish']), { status: 0, out: /^complete -c kvorum -f -a /m })
  t.match(await printed(['powershell']), { status: 0, out: /'lease' = @\('grant','revoke'/ })
  t.match(await printed(['cmd']), {
    status: 128,
    err: /there is no script for "cmd"; use one of bash, zsh, fish, powershell/,
  })
})

t.test('keys for history, diff and revert, and shards for a merge', async t => {
  const answers = {
    'etcdserverpb.KV/Range': { kvs: [pair('ab', '')] },
    'kvorum.v1.Shard/List': { shards: [{ shard: 2 }] },
  }
  for (const name of ['history', 'diff', 'revert'])
    t.strictSame(await offered(`${name} a`, { answers }), ['ab'])
  t.strictSame(await offered('shard merge 1 ', { answers }), ['2'])
})

t.test('a ! is kept out of double quotes, where bash would expand it from its history', async t => {
  const answers = { 'etcdserverpb.KV/Range': { kvs: [pair('a!!b', ''), pair('ac!', '')] } }
  t.strictSame(await offered('get "a', { answers }), ['a"\\!""\\!"b', 'ac!'])
})
