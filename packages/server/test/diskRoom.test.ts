import { existsSync, mkdirSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { clusterId, incarnation, nodeId } from '@kvorum/model'
import {
  createStore,
  DiskError,
  EngineError,
  FileDisk,
  glanceAtLog,
  RESERVE_FILE,
  type DiskOp,
} from '@kvorum/storage'
import { ClientRoom } from '#src/node/clientRoom.js'
import { DiskRoom } from '#src/node/diskRoom.js'
import { COPIES, freeBytesOf, roomNeedsOf, type FileSystem } from '#src/node/roomNeeds.js'
import { openLogWithReserve, openWithReserve } from '#src/node/startRoom.js'
import { statePlaces } from '#src/node/stateStore.js'
import { StoreReserve, storeReserveOf } from '#src/node/storeReserve.js'

const MiB = 1024 * 1024
const LARGE = 1024 * 1024 * MiB

function logger() {
  const said: string[] = []
  const say = (_fields: object, message: string): void => void said.push(message)
  return { said, debug: say, info: say, warn: say, error: say, fatal: say }
}

t.test('a batch waits until the store has room for it and for its own work', async t => {
  const log = logger()
  const { storeBytes } = roomNeedsOf(LARGE)
  let free = 0
  let looks = 0
  const look = (): Promise<FileSystem> => Promise.resolve((looks++, { freeBytes: free, bytes: LARGE }))
  const room = new DiskRoom(look, log, 1)
  const clients = new ClientRoom(
    () => Promise.resolve({ freeBytes: LARGE, bytes: LARGE }),
    () => room.isAwaited,
  )
  let through = false
  const waiting = room.wait(MiB).then(() => (through = true))
  while (looks < 3) await new Promise(resolve => setImmediate(resolve))
  free = storeBytes
  for (const seen = looks; looks < seen + 3;) await new Promise(resolve => setImmediate(resolve))
  t.equal(through, false)
  t.equal(await clients.isThere(), false, 'meanwhile clients write nothing')
  t.match(log.said, [/nearly full/], 'said once')
  free = storeBytes + COPIES * MiB
  await waiting
  t.equal(await clients.isThere(), true)
  t.match(log.said, [/nearly full/, /free disk space again/])
  const before = looks
  await room.wait(MiB)
  t.equal(looks, before + 1, 'with room nobody waits')
  t.equal(log.said.length, 2)
})

t.test('clients are refused before the store has to wait, on a small disk, too', async t => {
  for (const bytes of [96 * MiB, 120 * MiB, 300 * MiB, LARGE]) {
    const { keptBytes, storeBytes, writeBufferBytes } = roomNeedsOf(bytes)
    t.ok(keptBytes <= bytes / 3)
    t.ok(storeBytes + COPIES * 4 * MiB <= keptBytes, `${bytes}: a batch as they usually are`)
    t.ok(2 * writeBufferBytes <= storeBytes)
    const free = (freeBytes: number): Promise<boolean> =>
      new ClientRoom(
        () => Promise.resolve({ freeBytes, bytes }),
        () => false,
      ).isThere()
    t.strictSame([await free(keptBytes), await free(keptBytes - 1)], [true, false])
  }
})

t.test('what waits is let go when the store is closed', async t => {
  const room = new DiskRoom(() => Promise.resolve({ freeBytes: 0, bytes: LARGE }), logger(), 1)
  const waiting = room.wait(1)
  room.close()
  await t.rejects(waiting, { message: /closed while/ })
})

t.test('the reserve of the store has the room of its log, and a start may have it', async t => {
  const store = t.testdir()
  const file = storeReserveOf(store)
  const sizeAfter = async (reserve: StoreReserve, bytes: number): Promise<number> => {
    await reserve.follow(bytes)
    return statSync(file).size
  }
  const reserve = new StoreReserve(store, 8 * MiB)
  t.equal(await sizeAfter(reserve, 100), MiB)
  t.equal(await sizeAfter(reserve, 3 * MiB), 5 * MiB)
  t.equal(await sizeAfter(reserve, 5 * MiB), 9 * MiB)
  t.equal(await sizeAfter(reserve, 5 * MiB), 9 * MiB, 'the store has begun another log')
  t.equal(await sizeAfter(new StoreReserve(store, 8 * MiB), 100), 9 * MiB, 'it stays over a start')
  // The log, with its own reserve, is elsewhere.
  const { reserves } = statePlaces(store)
  const open = (): Promise<string> =>
    statSync(file, { throwIfNoEntry: false }) === undefined
      ? Promise.resolve('open')
      : Promise.reject(new EngineError('io', 'no room'))
  t.equal(await openWithReserve(reserves, open), 'open')
  t.equal(await sizeAfter(new StoreReserve(store, 8 * MiB), 100), MiB, 'made again')
  await t.rejects(openWithReserve([], () => Promise.reject(new EngineError('io', 'no room'))))
})

t.test('the log is recovered on a full disk that cannot overwrite in place', async t => {
  const directory = t.testdir()
  const reserve = join(directory, RESERVE_FILE)
  const options = { reserveBytes: MiB }
  const identity = { clusterId: clusterId(1n), nodeId: nodeId(1n), incarnation: incarnation(1n) }
  const written = await createStore(new FileDisk(directory), identity, options)
  await written.append({ boot: { incarnation: identity.incarnation, boot: 7, nonce: 1n } })
  await written.close()

  class FullDisk extends FileDisk {
    override run(ops: readonly DiskOp[]): Promise<void> {
      const write = ops.find(op => op.kind === 'write')
      if (write === undefined || (!existsSync(reserve) && !write.file.startsWith(RESERVE_FILE)))
        return super.run(ops)
      return Promise.reject(new DiskError('ENOSPC', -28, 'write', write.file))
    }
  }
  const disk = new FullDisk(directory)
  t.teardown(() => disk.close())
  const glance = await glanceAtLog(disk, options)
  await t.rejects(openLogWithReserve([], disk, options, glance), { code: 'ENOSPC' })
  t.match(await openLogWithReserve([reserve], disk, options, glance), { recovered: { boot: { boot: 7 } } })
})

t.test('a reserve that cannot be had is no failure', async t => {
  const store = join(t.testdir(), 'store')
  const reserve = new StoreReserve(store, MiB)
  await reserve.follow(100)
  mkdirSync(store)
  await reserve.follow(100)
  t.ok(statSync(storeReserveOf(store)).size > 0)
})

t.test('the room of a real disk', async t => {
  t.ok((await freeBytesOf(tmpdir())) > 0)
  await t.rejects(freeBytesOf('/nowhere/at/all'), { code: 'ENOENT' })
})

const ON_LINUX = { skip: process.platform !== 'linux' && 'needs /proc' }

t.test('a file system that reports no size is not taken for a full one', ON_LINUX, async t => {
  // It reports zero blocks, like ramfs and a tmpfs without a limit.
  t.ok((await freeBytesOf('/proc')) >= LARGE)
})
