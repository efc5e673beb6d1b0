import t from 'tap'
import { ok } from '@kvorum/model'
import { Transfers, type Transfer } from '#src/past/transfers.js'
import type { Snapshots } from '#src/snapshot/snapshots.js'

const DATA = Buffer.from('data')

async function begun(): Promise<{ transfers: Transfers; old: Transfer; closes: () => number }> {
  let closes = 0
  const made = { bytes: DATA.length, read: async () => DATA, close: async () => void closes++ }
  const transfers = new Transfers({ make: async () => ok(made) } as unknown as Snapshots)
  const transfer = await transfers.begin(0, new AbortController().signal)
  if (!transfer.ok) throw new Error(transfer.error.code)
  return { transfers, old: transfer.value, closes: () => closes }
}

t.test('a client resumes although the member has not noticed that its connection is lost', async t => {
  const { transfers, old, closes } = await begun()
  const resumed = transfers.resume(old.id)
  if (resumed === null) return void t.fail('the file is there')
  await t.rejects(old.file.read(0, 4), /resumed/)
  await old.file.close()
  transfers.leave(old)
  transfers.close()
  t.equal(closes(), 0, 'however the old stream ends, the file stays with the new one')
  t.equal(await resumed.file.read(0, 4), DATA)
  await resumed.file.close()
  t.equal(closes(), 1)
  t.equal(transfers.resume(old.id), null)
})

t.test('a file that was taken over and left again is kept until the member stops', async t => {
  const { transfers, old, closes } = await begun()
  for (let times = 0; times < 2; times++) {
    const resumed = transfers.resume(old.id)
    if (resumed === null) return void t.fail('the file is there')
    transfers.leave(resumed)
  }
  t.equal(closes(), 0)
  transfers.close()
  t.equal(closes(), 1)
})
