import t from 'tap'
import { fillBatch } from '#src/level/fillBatch.js'

class AbstractBatch {
  _put(): void {}
}

class OtherBatch extends AbstractBatch {
  readonly calls: string[] = []
  put = (): number => this.calls.push('put')
  del = (): number => this.calls.push('del')
}

t.test('a batch that only inherits _put still gets every row', async t => {
  for (const length of [0, 511, 512, 1025]) {
    const key = Uint8Array.of(1)
    const writes = Array.from({ length }, (_, at) => ({ key, value: at % 3 === 0 ? null : key }))
    const batch = new OtherBatch()
    t.equal(await fillBatch(batch, writes), length)
    t.strictSame(
      batch.calls,
      writes.map(({ value }) => (value === null ? 'del' : 'put')),
    )
  }
})
