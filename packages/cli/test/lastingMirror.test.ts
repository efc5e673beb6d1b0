import { mock } from 'node:test'
import { KvorumError } from '@kvorum/client'
import { codec, type pb } from '@kvorum/protocol'
import t from 'tap'
import type { Connection } from '#src/connection.js'
import { run } from '#src/run.js'
import { pair, record } from './fakes.js'

/** A cluster whose watches end after `responses`, which ends the mirror. */
interface Store {
  readonly keys: Map<string, string>
  readonly revision: number
  readonly compacted: number
  readonly version?: string
  readonly cluster?: string
  /** What answers at the same address once the mirror watches. */
  readonly successor?: Store
  /** Is called instead of ending the watch, which then stays silent. */
  readonly whenSilent?: () => void
  /** A minute passes before each one. */
  readonly responses?: readonly object[]
}

const storeOf = (keys: readonly string[], revision = 10, compacted = 0): Store => ({
  keys: new Map(keys.map(key => [key, 'v'])),
  revision,
  compacted,
})

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

function range(store: Store, { key, range_end: end, revision = 0 }: Partial<pb.RangeRequest>): object {
  if (revision > store.revision) throw new KvorumError('ERR_KV_FUTURE_REVISION', 'future')
  if (revision > 0 && revision < store.compacted) throw new KvorumError('ERR_KV_COMPACTED', 'compacted')
  const [from, to] = [text(key!), end === undefined ? `${text(key!)}\0` : text(end)]
  const names = [...store.keys.keys()].filter(name => name >= from && name < to).sort()
  const kvs = names.map(name => pair(name, store.keys.get(name)!))
  const header = { revision: store.revision, cluster_id: store.cluster ?? '1' }
  return codec('etcdserverpb.RangeResponse').fromJson({ header, kvs, count: kvs.length })
}

function txn({ keys }: Store, { success }: pb.TxnRequest): object {
  for (const { request_put: put, request_delete_range: deletion } of success) {
    if (put) keys.set(text(put.key), text(put.value))
    else keys.delete(text(deletion!.key))
  }
  return { succeeded: true }
}

/** Runs a mirror until it has nothing more to copy, and returns what it said last. */
async function mirror(source: Store, destination: Store, ...flags: string[]): Promise<string> {
  const { io, err } = record()
  const connect: typeof io.connect = async options => {
    let store = options.endpoints[0] === 'source:1' ? source : destination
    const call = async (name: string, request: never): Promise<object> => {
      if (name.endsWith('MemberList')) return { header: { cluster_id: store === source ? 1n : 2n } }
      if (name.endsWith('Status')) return { version: store.version ?? '3.6.0' }
      return name.endsWith('Txn') ? txn(store, request) : range(store, request)
    }
    async function* watch(): AsyncGenerator<pb.WatchResponse> {
      const { responses = [], successor = store, whenSilent } = store
      store = successor
      for (const response of responses) {
        await io.pause(60_000)
        yield codec('etcdserverpb.WatchResponse').fromJson(response)
      }
      if (whenSilent !== undefined) await new Promise(() => whenSilent())
    }
    return { ...(await io.connect(options)), call, watch } as Connection
  }
  await run({ ...io, connect }, ['make-mirror', 'there:1', '--endpoints=source:1', '--name=m', ...flags])
  return err()
}

const copies = ({ keys }: Store): string[] =>
  [...keys.keys()].filter(key => key !== 'kvorum/mirrors/m').sort()

t.test(
  'a deletion at the very revision of a compaction is not missed, as a watch of etcd 3.4 does',
  async t => {
    const destination = storeOf([])
    await mirror(storeOf(['a/1', 'a/2']), destination, '--prefix=a/')
    await mirror(storeOf(['a/2'], 11, 11), destination, '--prefix=a/')
    t.strictSame(copies(destination), ['a/2'])
  },
)

t.test('a source that is behind the position is refused, and the destination is kept', async t => {
  const destination = storeOf([])
  await mirror(storeOf(['a/1']), destination, '--prefix=a/')
  const said = await mirror(storeOf([], 4), destination, '--prefix=a/', '--replace')
  t.match(said, /copied up to revision 10, which the source has not reached/)
  t.strictSame(copies(destination), ['a/1'])
})

const HOW_TO_GO_ON = /To overwrite the destination with it, use a new --name and --replace/
/** From a backup at revision 4, so it is less than a billion ahead of the position. */
const RESTORED = storeOf(['a/old'], 1_000_000_004, 1_000_000_004)
const OTHER = { ...storeOf(['a/other'], 20), cluster: '2' }

t.test(
  'a source that was restored or is another cluster is refused, and the destination is kept',
  async t => {
    for (const source of [RESTORED, OTHER, { ...OTHER, compacted: 20 }]) {
      const destination = storeOf([])
      await mirror(storeOf(['a/1']), destination, '--prefix=a/')
      const before = new Map(destination.keys)
      t.match(await mirror(source, destination, '--prefix=a/', '--replace'), HOW_TO_GO_ON)
      t.strictSame(destination.keys, before)
      await mirror(source, destination, '--prefix=a/', '--name=new', '--replace')
      t.strictSame(copies(destination), [...source.keys.keys(), 'kvorum/mirrors/new'], 'the advice works')
    }
  },
)

t.test('a running mirror stops when its source is replaced', async t => {
  const compacted = { canceled: true, compact_revision: RESTORED.compacted }
  const foreign = { header: { cluster_id: '2' }, events: [{ kv: pair('a/other', 'v') }] }
  for (const [successor, response] of [
    [RESTORED, compacted],
    [OTHER, foreign],
  ] as const) {
    const destination = storeOf([])
    const source = { ...storeOf(['a/1']), successor, responses: [response] }
    t.match(await mirror(source, destination, '--prefix=a/'), HOW_TO_GO_ON)
    t.strictSame(copies(destination), ['a/1'])
  }
})

t.test('a running mirror stops when its source falls behind the position', async t => {
  mock.timers.enable({ apis: ['setInterval'] })
  t.teardown(() => mock.timers.reset())
  const destination = storeOf([])
  const whenSilent = (): void => mock.timers.tick(5_000)
  const source = { ...storeOf(['a/1']), successor: storeOf(['a/old'], 4), whenSilent }
  t.match(await mirror(source, destination, '--prefix=a/'), /revision 10, which the source has not reached/)
  t.strictSame(copies(destination), ['a/1'])
})

t.test('a position of an older release is resumed, and learns its cluster', async t => {
  const destination = storeOf(['a/1'])
  destination.keys.set('kvorum/mirrors/m', '{"revision":10,"writer":"an older release"}')
  t.match(await mirror(RESTORED, destination, '--prefix=a/'), HOW_TO_GO_ON)
  t.match(await mirror(storeOf(['a/2'], 11, 11), destination, '--prefix=a/'), /ended the watch/)
  t.match(await mirror(OTHER, destination, '--prefix=a/'), /copied cluster 1, but the source is cluster 2/)
  t.strictSame(copies(destination), ['a/2'])
})

t.test('with other prefixes, a mirror starts over', async t => {
  const [source, destination] = [storeOf(['a/1', 'b/1']), storeOf(['c/own'])]
  await mirror(source, destination, '--prefix=a/')
  await mirror(source, destination, '--prefix=b/')
  t.strictSame(copies(destination), ['a/1', 'b/1', 'c/own'])
  t.match(await mirror(source, destination, '--prefix=b/', '--dest-prefix=c/'), /give --replace/)
  t.match(
    await mirror(source, destination, '--prefix=b/'),
    /ended the watch/,
    'with the same ones it resumes',
  )
  destination.keys.set('kvorum/mirrors/m', '{"revision":10,"writer":"an older release"}')
  t.match(await mirror(source, destination, '--prefix=a/'), /ended the watch/, 'and if they are not known')
})

t.test('a key that would be empty in the destination is skipped', async t => {
  const destination = storeOf([])
  const said = await mirror(storeOf(['a/', 'a/1']), destination, '--prefix=a/', '--no-dest-prefix')
  t.strictSame(copies(destination), ['1'])
  t.match(said, /The key "a\/" is not copied/)
})

const progress = (revision: number, isRequested: boolean): object => ({
  header: { revision },
  watch_id: isRequested ? '-1' : '0',
})

t.test('the position does not move past events that an older etcd has yet to send', async t => {
  for (const [version, isRequested, revision] of [
    ['3.4.23', true, 10],
    ['3.5.12', true, 10],
    ['', true, 10],
    ['3.4.23', false, 20],
    ['3.4.31', true, 20],
    ['3.5.13', true, 20],
    ['3.6.0', true, 20],
  ] as const) {
    const destination = storeOf([])
    await mirror(storeOf(['a/1']), destination, '--prefix=a/')
    const source = { ...storeOf(['a/1'], 20), version, responses: [progress(20, isRequested)] }
    await mirror(source, destination, '--prefix=a/')
    const position: unknown = JSON.parse(destination.keys.get('kvorum/mirrors/m')!)
    t.match(position, { revision }, `${isRequested ? 'requested' : 'periodic'} progress of "${version}"`)
  }
})
