import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { availabilityOf, noticed, percent, repairTable, type Incident } from './availability/repair.js'
import { SteadyLoad } from './availability/steadyLoad.js'
import { Clusters } from './clusters.js'
import { chosenFaults, type Fault, type Scene } from './faults/kinds.js'
import { endSubject, startSubject, SUBJECTS, type Subject, type SubjectName } from './faults/subject.js'
import { steady } from './faults/trial.js'
import { HOST } from './loopback.js'
import { machineLine } from './machine.js'
import { positive } from './options.js'
import { drawTimeline } from './plot/timeline.js'

/**
 * One fault after another under a steady load, and what its clients notice: the time to repair by kind of fault, failed and slow
 * requests, and the availability that follows. Draws throughput and latency over the time.
 */

const USAGE = `npm run bench:availability -- [options]
  --system NAME       one of ${Object.keys(SUBJECTS).join(', ')} (kvorum-1)
  --faults LIST       by commas, as for bench:faults (all)
  --repeats N         of each fault (2)
  --seconds N         that a fault lasts (4), and that all is well in between
  --rate N            requests a second (200)
  --slow MS           an answer later than this is as bad as none (500)
  --plot FILE         writes the drawing there (availability.svg)`

const sleep = (ms: number): Promise<void> => new Promise(resolve => setTimeout(resolve, ms))

async function suffer(subject: Subject, fault: Fault, holdMs: number): Promise<Incident> {
  const { cluster, links } = subject
  await steady(subject)
  await sleep(holdMs)
  const leader = await cluster.leader()
  const scene: Scene = { cluster, links, leader, follower: (leader + 1) % cluster.size }
  const from = performance.now()
  await Promise.all([fault.begin(scene), sleep(holdMs)])
  await fault.end(scene)
  await steady(subject)
  process.stderr.write(`${fault.id}: over after ${((performance.now() - from) / 1_000).toFixed(1)} s\n`)
  return { title: fault.title, from, to: performance.now() }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      system: { type: 'string', default: 'kvorum-1' },
      faults: { type: 'string', default: '' },
      repeats: { type: 'string', default: '2' },
      seconds: { type: 'string', default: '4' },
      rate: { type: 'string', default: '200' },
      slow: { type: 'string', default: '500' },
      plot: { type: 'string', default: 'availability.svg' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return console.log(USAGE)
  if (!(values.system in SUBJECTS))
    throw new Error(`--system: '${values.system}' is none of ${Object.keys(SUBJECTS).join(', ')}`)
  const holdMs = positive('seconds', values.seconds) * 1_000
  const slowMs = positive('slow', values.slow)
  const faults = chosenFaults(values.faults).filter(({ id }) => id !== 'none')
  const clusters = new Clusters()
  try {
    const subject = await startSubject(clusters, values.system as SubjectName, {})
    const endpoints = Array.from(
      { length: subject.cluster.size },
      (_, at) => `${HOST}:${subject.cluster.port(at)}`,
    )
    const load = await SteadyLoad.start(endpoints, positive('rate', values.rate))
    const begun = performance.now()
    const incidents: Incident[] = []
    for (let repeat = 0; repeat < positive('repeats', values.repeats); repeat++)
      for (const fault of faults) incidents.push(await suffer(subject, fault, holdMs))
    await sleep(holdMs)
    const wholeMs = performance.now() - begun
    await load.close()
    await endSubject(subject)
    const all = incidents.map(incident => noticed(incident, load.sent, slowMs))
    const { failures, mtbfMs, mttrMs, share } = availabilityOf(all, wholeMs)
    const seconds = (ms: number): string => (ms / 1_000).toFixed(1)
    console.log(
      `${machineLine()}. ${SUBJECTS[values.system as SubjectName].title}, ${values.rate} requests a second; slow is more than ` +
        `${values.slow} ms.\n\n${repairTable(all)}\n\n${failures} of ${all.length} faults were noticed in ${seconds(wholeMs)} s. ` +
        `MTBF ${seconds(mtbfMs)} s, MTTR ${seconds(mttrMs)} s: availability ${percent(share)} %.`,
    )
    writeFileSync(values.plot, drawTimeline(load.sent, incidents))
    process.stderr.write(`The drawing is in ${values.plot}\n`)
  } finally {
    await clusters.closeAll()
  }
}

await main()
