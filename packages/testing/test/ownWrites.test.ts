import t from 'tap'
import { op, type Keyspace, type Operation, type OperationResult } from '@kvorum/client'
import { simulate } from '@kvorum/testing'

type Read = (db: Keyspace) => Promise<string | undefined>

/** What the reads return after the client has replaced 'old' by 'new', while one server is cut off from the others. */
async function valuesOf(read: Read): Promise<(string | undefined)[]> {
  const { value } = await simulate({ seed: 1 }, async ({ db, faults, clock }) => {
    await db.put('k', 'old')
    await clock.sleep(500)
    faults.isolate(
      faults.nodes.find(node => node !== faults.leader)!,
      { clients: true },
    )
    await db.put('k', 'new')
    // By then the client no longer avoids that server.
    await clock.sleep(20_000)
    const values = new Set<string | undefined>()
    for (let at = 0; at < 6; at++) values.add(await read(db))
    return [...values]
  })
  return value
}

function firstIn(result: OperationResult | undefined): string | undefined {
  if (result?.kind === 'txn') return firstIn(result.results[0])
  return result?.kind === 'range' ? result.entries[0]?.text() : undefined
}

const inTxn =
  (...success: Operation[]): Read =>
  async db =>
    firstIn(await db.txn({ success }))

t.test('a serializable read sees own writes, also with nested transactions', async t => {
  const local = op.range('k', { serializable: true })
  t.same(await valuesOf(inTxn(op.txn({ success: [local] }))), ['new'], 'inside one')
  t.same(await valuesOf(inTxn(local, op.txn({}))), ['new'], 'beside one')
})

t.test('so does one that plain JavaScript asks for with another truthy value', async t => {
  const options = { serializable: 1 as never }
  t.same(await valuesOf(async db => (await db.get('k', options))?.text()), ['new'])
  t.same(await valuesOf(inTxn(op.range('k', options))), ['new'], 'in a transaction')
})
