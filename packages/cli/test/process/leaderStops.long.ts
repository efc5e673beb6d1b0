import t from 'tap'
import { Cluster } from './cluster.js'
import { holds } from './until.js'

t.setTimeout(300_000)

const WRITERS = 32
const ROUNDS = 3

t.test('a leader that is stopped loses no write that other members have sent on to it', async t => {
  const cluster = await Cluster.start(t)
  const failed: string[] = []
  for (let round = 0; round < ROUNDS; round++) {
    const leader = await cluster.leader()
    const others = cluster.others(leader)
    let written = 0
    let isOver = false
    const write = async (writer: number): Promise<void> => {
      const url = `${others[writer % others.length]!.plan.clientUrl}/kv/${writer}`
      while (!isOver) {
        const response = await fetch(url, { method: 'PUT', body: String(written) })
        const text = await response.text()
        if (response.ok) written++
        else failed.push(text)
      }
    }
    const writers = Array.from({ length: WRITERS }, (_, writer) => write(writer))
    await holds('writes', () => written > 500)
    t.equal(await leader.stop('SIGTERM'), 0)
    const before = written
    await holds('writes without it', () => written > before + 500)
    isOver = true
    await Promise.all(writers)
    leader.start()
    await leader.healthy()
  }
  t.strictSame(failed, [])
})
