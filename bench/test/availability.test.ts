import t from 'tap'
import { availabilityOf, noticed, percent, repairTable } from '#src/availability/repair.js'
import type { Sent } from '#src/availability/steadyLoad.js'
import { drawTimeline } from '#src/plot/timeline.js'

/** One request each 100 ms; those between 1 and 2 s fail, and the next four are slow. */
const SENT: readonly Sent[] = Array.from({ length: 60 }, (_, i) => {
  const at = i * 100
  return { at, ok: at < 1_000 || at >= 2_000, tookMs: at >= 2_000 && at < 2_400 ? 900 : 5 }
})

t.test('a fault is repaired when requests are answered in time again', async t => {
  const killed = { title: 'killed', from: 900, to: 4_000 }
  t.strictSame(noticed(killed, SENT, 500), { title: 'killed', repairMs: 1_900, failed: 10, slow: 4 })
  t.match(noticed(killed, SENT, 1_000), { repairMs: 1_005, slow: 0 })
  const unnoticed = noticed({ title: 'cut', from: 3_000, to: 4_000 }, SENT, 500)
  t.match(unnoticed, { repairMs: 0, failed: 0 })
  const all = [noticed(killed, SENT, 500), unnoticed]
  t.strictSame(availabilityOf(all, 6_900), {
    failures: 1,
    mtbfMs: 5_000,
    mttrMs: 1_900,
    share: 5_000 / 6_900,
  })
  t.equal(availabilityOf([unnoticed], 6_400).share, 1)
  t.match(repairTable(all), /\| killed +\| +1\.90 \| +1\.90 \| +10 \| +4 \| +99\.9997 \|/)
})

t.test('as many digits as say something', async t => {
  t.strictSame([0.5, 0.95, 0.999, 0.99998, 1].map(percent), ['50', '95', '99.9', '99.998', '100'])
})

t.test('the drawing has both lines, and marks each fault', async t => {
  const drawing = drawTimeline(SENT, [{ title: 'leader <killed>', from: 900, to: 2_400 }])
  t.match(drawing, /<title>leader &lt;killed&gt;<\/title>/)
  t.equal(drawing.match(/fill="none"/g)?.length, 2)
  t.notMatch(drawing, /NaN|Infinity/)
  t.throws(() => drawTimeline([], []), /nothing to draw/)
})
