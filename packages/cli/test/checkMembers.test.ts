import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { judgeHashes, type MemberHash } from '#src/check/members.js'
import type { Io } from '#src/io.js'
import { run } from '#src/run.js'
import { record } from './fakes.js'

/** A number is a hash, a text is why there is none. */
const judged = (...answers: (number | string)[]): string =>
  judgeHashes(
    answers.map((answer, at): MemberHash => {
      const member = { name: `n${at + 1}`, endpoint: '', tookMs: 0 }
      return typeof answer === 'string'
        ? { ...member, ok: false, reason: answer }
        : { ...member, ok: true, value: { hash: answer, compact_revision: 1 } }
    }),
  ).join('\n')

t.test('what the hashes of the members mean', async t => {
  t.equal(judged(7, 7, 7), '')
  t.match(judged(8, 7, 7), /^n1 has different data from the majority.*member replace n1$/)
  t.equal(judged(7, 7, 'timeout'), 'n3 could not be checked: timeout')
  t.match(judged(7, 8, 'timeout'), /no majority agrees: n1 against n2\.$/)
  t.match(judged(7, 8, 'required revision has been compacted'), /Run it again\.$/)
})

/** What `check` prints if n1, n2 ... have these hashes, and the shards are on these members; null: it is an etcd. */
async function checked(hashes: readonly number[], shards: readonly number[][] | null): Promise<string> {
  const ids = hashes.map((_, at) => String(at + 1))
  const answers = {
    'etcdserverpb.Cluster/MemberList': {
      members: ids.map(id => ({ ID: id, name: `n${id}`, clientURLs: [`http://127.0.0.1:${id}`] })),
    },
    'kvorum.v1.Shard/List':
      shards === null
        ? new KvorumError('ERR_KV_UNIMPLEMENTED', 'unknown service')
        : {
            nodes: ids.map(id => ({ node_id: id, name: `n${id}` })),
            shards: shards.map(holders => ({ replica_ids: holders.map(String) })),
          },
  }
  const connect: Io['connect'] = options => {
    const hash = hashes[Number(String(options.endpoints).at(-1)) - 1] ?? 0
    return record({ answers: { ...answers, 'etcdserverpb.Maintenance/HashKV': { hash } } }).io.connect(
      options,
    )
  }
  const { io, out } = record()
  await run({ ...io, connect }, ['check'])
  return out()
}

t.test('members that only repeat a damaged leader do not outvote its followers', async t => {
  const outvoted = await checked([8, 7, 7, 8, 8], [[1, 2, 3]])
  t.match(outvoted, /different data: n1, n4, n5 against n2, n3\.\nDo not replace any yet/)
  t.notMatch(outvoted, 'member replace')
  t.match(await checked([8, 7, 8], [[1, 2]]), 'Do not replace', 'one replica against the other')
  t.match(await checked([8, 7, 7, 7, 7, 8, 8], [[1, 2, 3, 4, 5]]), 'Do not replace', 'n6 and n7 are intact')
  t.match(await checked([7, 8, 7, 7, 7], [[1, 2, 3]]), /^n2 has different data/)
  t.match(await checked([7, 7, 7, 7, 7], [[1, 2, 3]]), /^The data is intact/)
  for (const shards of [[[1, 2, 3, 4, 5]], null])
    t.match(await checked([8, 7, 7, 8, 8], shards), /member replace n2\n.*member replace n3\n/)
})
