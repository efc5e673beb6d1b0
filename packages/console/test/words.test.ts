import t from 'tap'
import { utf8 } from '#src/data/bytes.js'
import { bytesText, counted, listText, msText, rateText, spanText } from '#src/data/format.js'
import { permissionText } from '#src/data/permissions.js'
import { refusalOf } from '#src/data/refusal.js'
import { hrefOf, routeOf } from '#src/view/route.js'
import { drawingOf } from '#src/view/places.js'

t.test('figures', async t => {
  t.strictSame([0, 999, 1023, 1536, 5e9].map(bytesText), ['0 B', '999 B', '1.0 KiB', '1.5 KiB', '4.7 GiB'])
  t.strictSame([0, 0.42, 12.3, 1500].map(msText), ['0 ms', '0.4 ms', '12 ms', '1.5 s'])
  t.strictSame([0, 0.25, 12.3, 1500].map(rateText), ['0', '0.3', '12', '1,500'])
  t.strictSame([0, 61, 3600, 100_000].map(spanText), ['0 s', '1 min 1 s', '1 h', '1 d 3 h'])
  t.strictSame([counted(1, 'shard'), counted(1000, 'shard')], ['1 shard', '1,000 shards'])
  t.strictSame([listText([]), listText(['a']), listText(['a', 'b', 'c'])], ['', 'a', 'a, b and c'])
})

t.test('permissions', async t => {
  const text = (from: string, to: string | null): string =>
    permissionText({ kind: 'readwrite', from: utf8(from), to: to === null ? null : utf8(to) })
  t.equal(text('a', null), 'read and write a')
  t.equal(text('app/', 'app0'), 'read and write what begins with app/')
  t.equal(text('a', 'c'), 'read and write from a up to c')
  t.equal(text('\0', '\0'), 'read and write all keys')
  t.equal(text('b', '\0'), 'read and write all from b on')
})

t.test('refusals: what the page does about each', async t => {
  const gateway = (message: string): string => JSON.stringify({ error: message, message, code: 3 })
  t.equal(refusalOf(400, gateway('etcdserver: user name is empty')).kind, 'logIn')
  t.equal(refusalOf(401, '').kind, 'logIn')
  t.equal(refusalOf(403, gateway('etcdserver: permission denied')).kind, 'denied')
  t.equal(refusalOf(400, gateway('etcdserver: mvcc: required revision has been compacted')).kind, 'compacted')
  t.equal(refusalOf(410, '{"code":"compacted","title":"x"}').kind, 'compacted')
  t.equal(refusalOf(503, gateway('etcdserver: no leader')).message, 'No leader.')
  t.equal(refusalOf(400, '{"title":"A","detail":"b","next":"C."}').message, 'A: b. C.')
  t.equal(refusalOf(502, '<html>'.repeat(100)).message, 'The server responded with status 502.')
})

t.test('addresses of views', async t => {
  const { view, query } = routeOf(hrefOf('keys', { prefix: 'a&b#c?/ü', key: '' }))
  t.equal(view, 'keys')
  t.strictSame([...query], [['prefix', 'a&b#c?/ü']])
  t.equal(routeOf('').view, '')
})

t.test('the drawing: members beside each other, all of them inside', async t => {
  for (const available of [320, 560])
    for (let count = 1; count <= 9; count++) {
      const { width, height, boxWidth, places } = drawingOf(count, available)
      for (const [at, { x, y }] of places.entries()) {
        t.ok(x - boxWidth / 2 >= 0 && x + boxWidth / 2 <= width && y - 29 >= 0 && y + 29 <= height)
        for (const other of places.slice(at + 1))
          t.ok(
            Math.abs(other.x - x) >= boxWidth || Math.abs(other.y - y) >= 58,
            `${count} members in ${available}: no two on one place`,
          )
      }
    }
})
