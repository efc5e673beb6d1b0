import { writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { isInstalled } from './cluster.js'
import { Clusters } from './clusters.js'
import { chosen, chosenFaults, FAULTS, type Fault } from './faults/kinds.js'
import { faultsTable, lostLine, type FaultResult } from './faults/report.js'
import { endSubject, startSubject, SUBJECTS, type Subject, type SubjectName } from './faults/subject.js'
import { runTrial, type TrialResult } from './faults/trial.js'
import { machineLine, versionOf } from './machine.js'
import { positive } from './options.js'

/**
 * The longest time without service by kind of fault, of our clusters and of etcd's. The table goes to stdout as Markdown,
 * progress to stderr. Fails where an acknowledged write is missing or service does not come back; what the members wrote
 * is kept then.
 */

const SUBJECT_NAMES = Object.keys(SUBJECTS) as SubjectName[]

const USAGE = `npm run bench:faults -- [options]
  --faults LIST       by commas; all of them are
                      ${FAULTS.map(({ id }) => id).join(',\n                      ')}
  --systems LIST      of ${SUBJECT_NAMES.join(',')} (all)
  --repeats N         of each fault (3)
  --seconds N         that a fault lasts (4)
  --directory PATH    where data directories are made (the system's temporary directory)
KVORUM_TEST_ETCD=DIRECTORY takes etcd from there instead of the installed one.`

interface Settings {
  readonly faults: readonly Fault[]
  readonly subjects: readonly SubjectName[]
  readonly repeats: number
  readonly holdMs: number
  readonly directory: { readonly directory?: string }
}

function readSettings(): Settings | null {
  const { values } = parseArgs({
    options: {
      faults: { type: 'string', default: FAULTS.map(({ id }) => id).join() },
      systems: { type: 'string', default: SUBJECT_NAMES.join() },
      repeats: { type: 'string', default: '3' },
      seconds: { type: 'string', default: '4' },
      directory: { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return null
  return {
    faults: chosenFaults(values.faults),
    subjects: chosen('systems', values.systems, SUBJECT_NAMES, name => name).filter(isThere),
    repeats: positive('repeats', values.repeats),
    holdMs: positive('seconds', values.seconds) * 1_000,
    directory: values.directory === undefined ? {} : { directory: values.directory },
  }
}

function isThere(name: SubjectName): boolean {
  const { system } = SUBJECTS[name]
  if (isInstalled(system)) return true
  progress(`${system} is not installed (Debian: etcd-server); going on without it`)
  return false
}

const progress = (text: string): void => {
  process.stderr.write(`${text}\n`)
}

/** The trials of one system, one after the other on one cluster; a failed one ends that, and the next begins afresh. */
class Trials {
  readonly #clusters: Clusters
  readonly #name: SubjectName
  readonly #settings: Settings
  #subject: Subject | null = null
  failed = false

  constructor(clusters: Clusters, name: SubjectName, settings: Settings) {
    this.#clusters = clusters
    this.#name = name
    this.#settings = settings
  }

  async run(fault: Fault): Promise<TrialResult | null> {
    try {
      this.#subject ??= await startSubject(this.#clusters, this.#name, this.#settings.directory)
      const result = await runTrial(this.#subject, fault, this.#settings.holdMs)
      if (result.missing.length > 0) await this.#keep(JSON.stringify(result.missing, null, 1))
      return result
    } catch (error) {
      await this.#keep(error instanceof Error ? error.message : String(error))
      return null
    }
  }

  async #keep(evidence: string): Promise<void> {
    this.failed = true
    progress(evidence.slice(0, 2_000))
    const subject = this.#subject
    this.#subject = null
    if (subject === null) return
    await endSubject(subject)
    const directory = await this.#clusters.keep(subject.cluster)
    writeFileSync(join(directory, 'failure.txt'), evidence)
    progress(`what the members wrote is kept in ${directory}`)
  }

  async close(): Promise<void> {
    if (this.#subject === null) return
    await endSubject(this.#subject)
    await this.#clusters.close(this.#subject.cluster)
  }
}

async function measureSubject(
  clusters: Clusters,
  name: SubjectName,
  settings: Settings,
): Promise<FaultResult[]> {
  const trials = new Trials(clusters, name, settings)
  const results = new Map<Fault, TrialResult[]>(settings.faults.map(fault => [fault, []]))
  for (let repeat = 1; repeat <= settings.repeats; repeat++) {
    for (const fault of settings.faults) {
      const result = await trials.run(fault)
      if (result !== null) results.get(fault)!.push(result)
      progress(
        `${SUBJECTS[name].title}, ${fault.id}, ${repeat}: ${JSON.stringify(result?.outages ?? 'failed')}`,
      )
    }
  }
  await trials.close()
  if (trials.failed) process.exitCode = 1
  return [...results].map(([fault, list]) => ({ fault, subject: name, trials: list }))
}

async function main(): Promise<void> {
  const settings = readSettings()
  if (settings === null) {
    console.log(USAGE)
    return
  }
  const clusters = new Clusters()
  const results: FaultResult[] = []
  const loads = [loadavg()[0]!]
  try {
    for (const name of settings.subjects) {
      results.push(...(await measureSubject(clusters, name, settings)))
      loads.push(loadavg()[0]!)
    }
  } finally {
    await clusters.closeAll()
  }
  const byFault = settings.faults.flatMap(fault => results.filter(result => result.fault === fault))
  const systems = [...new Set(settings.subjects.map(name => versionOf(SUBJECTS[name].system)))]
  console.log(
    `${machineLine()}, load average ${loads.map(load => load.toFixed(0)).join(', ')}. ${systems.join(' and ')}; ` +
      `${settings.repeats} times each, faults of ${settings.holdMs / 1_000} s.`,
  )
  console.log(`\n${faultsTable(byFault)}\n\n${lostLine(results)}`)
}

await main()
