import { KvorumError } from 'kvorum'
import { simulate, type Simulation } from 'kvorum/testing'
import t from 'tap'
import { ClusterCron, type Due } from '#src/clusterCron.js'
import { connectAsToEtcd, whileOneHangs } from './hangingServer.js'

t.setTimeout(120_000)

/** Three processes with the same job. Which minutes were done, by whom. */
function crowd({ connect, clock }: Simulation, run: (due: Due, process: number) => Promise<void>) {
  return [0, 1, 2].map(process => {
    const db = connect()
    const cron = new ClusterCron(db, {
      name: 'reports',
      pattern: '* * * * *',
      run: due => run(due, process),
      failed: () => undefined,
      date: () => clock.date(),
    })
    return { db, cron }
  })
}

const minute = ({ time }: Due): number => time.getTime() / 60_000

t.test('a schedule that cannot work is refused at once', async t => {
  await simulate({ seed: 1, nodes: 1 }, async ({ db }) => {
    const job = { name: 'reports', run: () => Promise.resolve(), failed: () => undefined }
    t.throws(() => new ClusterCron(db, { ...job, pattern: '0 3 * * *', timezone: 'Europe/Berlln' }), /Berlln/)
    t.throws(() => new ClusterCron(db, { ...job, pattern: '0 3 30 2 *' }), /has no scheduled run/)
  })
})

t.test('each time once, in one process', async t => {
  const { value } = await simulate({ seed: 1 }, async simulation => {
    const done: number[] = []
    const processes = crowd(simulation, async due => {
      done.push(minute(due))
      await due.db.put(`report/${minute(due)}`, 'done')
      if (done.length === 2) throw new Error('a failure is no reason to do it again')
    })
    await simulation.clock.sleep(330_000)
    await Promise.all(processes.map(({ cron }) => cron.close()))
    return { done, reports: await simulation.db.count({ prefix: 'report/' }) }
  })
  const [first = 0] = value.done
  t.same(value, { done: [0, 1, 2, 3, 4].map(more => first + more), reports: value.done.length })
})

t.test('who is lost in the middle of a job is followed by another, which does it again', async t => {
  await simulate({ seed: 2 }, async simulation => {
    const { clock } = simulation
    const runs: string[] = []
    const processes = crowd(simulation, async (due, process) => {
      runs.push(`${minute(due)} ${process}`)
      // As if the process ended here: nothing more comes from it.
      if (runs.length === 1) {
        await processes[process]!.db.close()
        await new Promise(() => undefined)
      }
    })
    await clock.sleep(100_000)
    const [[time, lost], [again, next]] = runs.map(run => run.split(' ')) as [string[], string[]]
    t.equal(again, time)
    t.not(next, lost)
    await Promise.all(processes.filter((_, at) => at !== Number(lost)).map(({ cron }) => cron.close()))
  })
})

t.test('of what was missed while nobody ran, the last is made up for', async t => {
  await simulate({ seed: 3 }, async simulation => {
    const done: number[] = []
    const run = async (due: Due): Promise<void> => void done.push(minute(due))
    const closeAll = (processes: ReturnType<typeof crowd>) =>
      Promise.all(processes.map(({ cron }) => cron.close()))
    const before = crowd(simulation, run)
    await simulation.clock.sleep(60_000)
    await closeAll(before)
    await simulation.clock.sleep(300_000)
    const after = crowd(simulation, run)
    await simulation.clock.sleep(1_000)
    t.equal(done.length, 2)
    t.equal(done[1]! - done[0]!, 5)
    await closeAll(after)
  })
})

t.test(
  'whatever happens to the servers, the job goes on, and no process writes for a time that is over',
  async t => {
    for (const seed of [11, 12]) {
      await simulate({ seed, faults: true }, async simulation => {
        const written: number[] = []
        const processes = crowd(simulation, async due => {
          try {
            await due.db.put('last', `${minute(due)}`)
            written.push(minute(due))
          } catch (error) {
            if (!(error instanceof KvorumError)) throw error
          }
        })
        await simulation.clock.sleep(250_000)
        simulation.faults.heal()
        await simulation.clock.sleep(90_000)
        await Promise.all(processes.map(({ cron }) => cron.close()))
        t.ok(written.length >= 3, `${written.length} with seed ${seed}`)
        t.same(
          written,
          written.toSorted((a, b) => a - b),
        )
      })
    }
  },
)

t.test('a completed run that an outage kept from being recorded is not repeated', async t => {
  await simulate({ seed: 4 }, async ({ connect, clock, faults }) => {
    const runs: number[] = []
    const failures: unknown[] = []
    const offset = Date.parse('2030-01-01T00:59:50Z') - clock.date().getTime()
    await using _ = new ClusterCron(connect(), {
      name: 'reports',
      pattern: '0 * * * *',
      ttl: 120,
      run: async due => {
        if (runs.push(minute(due)) === 1) for (const node of faults.nodes) faults.crash(node)
      },
      failed: error => failures.push(error),
      date: () => new Date(clock.date().getTime() + offset),
    })
    while (failures.length === 0) await clock.sleep(1_000)
    faults.heal()
    await clock.sleep(300_000)
    t.equal(runs.length, 1)
    t.equal(Date.parse((await connect().get('cron/reports/done'))!.text()) / 60_000, runs[0])
  })
})

t.test('a record that arrives late does not make the next leader repeat a run', async t => {
  await simulate({ seed: 1 }, async simulation => {
    const { db, clock } = simulation
    const runs: string[] = []
    const cron = new ClusterCron(connectAsToEtcd(simulation), {
      name: 'reports',
      pattern: '*/5 * * * * *',
      ttl: 120,
      run: async ({ time }) => void runs.push(time.toISOString()),
      failed: error => t.error(error),
      date: () => clock.date(),
    })
    const afterRun = async (count: number): Promise<void> => {
      while (runs.length < count) await clock.sleep(100)
      await clock.sleep(1_500)
    }
    await afterRun(1)
    await whileOneHangs(simulation, () => afterRun(5))
    await cron.close()
    t.equal((await db.get('cron/reports/done'))?.text(), runs.at(-1))
  })
})
