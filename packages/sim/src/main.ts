#!/usr/bin/env node
import { parseArgs } from 'node:util'
import { runSeed, virtualHours, type SeedReport } from './runSeed.js'
import { GENERAL_SEEDS } from './regressSeeds/general.js'
import { SHARD_SEEDS } from './regressSeeds/shards.js'
import { replayFile, shrinkToFile, UsageError } from './scenarioCommands.js'
import { Coverage } from './cluster/coverage.js'
import { Trace } from './determinism/trace.js'
import { isProfile, PROFILE_PURPOSES, PROFILES, type ProfileName } from './plan/profileNames.js'
import { SECOND } from './determinism/schedule.js'
import { DRAWS, NEWEST_DRAW, type Draw } from './plan/swarm.js'

/**
 * `npm run sim -- --seeds N [--from S]` runs N seeds, `--seed S` one. A failing seed prints one line with what
 * was violated and one with the command that repeats it; the last line sums up; the status is 1 if any failed.
 */
const USAGE = `Usage: npm run sim -- [--seeds N] [--from S] | --seed S | --kept | --replay FILE
  --kept                the seeds that once found a defect, each with its profile and draw
  --virtual-seconds X   length of the phase with faults
  --profile NAME        the faults to focus on (default: swarm); with a comma-separated list, each seed runs in each
  --profiles            list the profiles and what they do
  --draw N              only what draws up to N knew: a seed stays the run it was (default: ${NEWEST_DRAW})
  --shrink FILE         with --seed: write the smallest scenario that still fails to a new file
  --replay FILE         run such a scenario
  --until-failure       stop at the first seed that fails
  --verbose             one line per seed, and the last notes of the nodes of a failing one`

interface Run {
  readonly seed: number
  readonly profile: ProfileName
  readonly draw: Draw
}

function profileNamed(name: string): ProfileName {
  if (!isProfile(name)) throw new UsageError(`there is no profile "${name}"; --profiles lists them`)
  return name
}

function listProfiles(): void {
  const width = Math.max(...PROFILES.map(name => name.length))
  for (const name of PROFILES) console.log(`${name.padEnd(width)}  ${PROFILE_PURPOSES[name]}`)
}

function main(): number {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '100' },
      from: { type: 'string', default: '1' },
      seed: { type: 'string' },
      kept: { type: 'boolean', default: false },
      'virtual-seconds': { type: 'string' },
      profile: { type: 'string', default: 'swarm' },
      profiles: { type: 'boolean', default: false },
      draw: { type: 'string', default: String(NEWEST_DRAW) },
      shrink: { type: 'string' },
      replay: { type: 'string' },
      'until-failure': { type: 'boolean', default: false },
      verbose: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.profiles) {
    listProfiles()
    return 0
  }
  const from = Number(values.seed ?? values.from)
  const seeds = values.seed === undefined ? Number(values.seeds) : 1
  const seconds = values['virtual-seconds']
  const profiles = values.profile.split(',').map(profileNamed)
  const draw = DRAWS.find(one => String(one) === values.draw)
  if (
    values.help ||
    draw === undefined ||
    !Number.isSafeInteger(from) ||
    !Number.isSafeInteger(seeds) ||
    from < 0
  ) {
    console.log(USAGE)
    return values.help ? 0 : 2
  }
  const length = seconds === undefined ? {} : { virtualSeconds: Number(seconds) }
  if (values.shrink !== undefined) {
    if (values.seed === undefined) throw new UsageError('--shrink needs a failing seed: add --seed S')
    const [profile, ...others] = profiles
    if (profile === undefined || others.length > 0) throw new UsageError('--shrink takes one profile')
    shrinkToFile(from, { profile, draw, ...length }, values.shrink)
    return 0
  }
  const totals = new Totals()
  if (values.replay !== undefined) {
    totals.add(replayFile(values.replay), `--replay ${values.replay}`, values.verbose)
    return totals.finish()
  }
  const runs: readonly Run[] = values.kept
    ? [...GENERAL_SEEDS, ...SHARD_SEEDS]
    : Array.from({ length: seeds }, (_, i) => from + i).flatMap(seed =>
        profiles.map(profile => ({ seed, profile, draw })),
      )
  for (const run of runs) {
    const report = runSeed(run.seed, { profile: run.profile, draw: run.draw, ...length })
    totals.add(report, flagsOf(run, seconds), values.verbose)
    if (values['until-failure'] && !report.ok) break
  }
  return totals.finish()
}

class Totals {
  readonly #trace = new Trace()
  readonly #faults = new Coverage()
  #count = 0
  #failed = 0
  #time = 0

  /** `flags` repeat the run. */
  add(report: SeedReport, flags: string, verbose: boolean): void {
    this.#count++
    this.#trace.label(report.trace)
    this.#time += report.time
    for (const [kind, times] of Object.entries(report.faults)) this.#faults.mark(kind, times)
    if (!report.ok) {
      this.#failed++
      console.log(`seed ${report.seed} failed at ${(report.time / SECOND).toFixed(6)} s: ${report.failure}`)
      console.log(`  again: npm run sim -- ${flags} --verbose`)
    }
    if (verbose) detail(report)
  }

  /** Prints the totals, and returns the exit status. */
  finish(): number {
    const faults = this.#faults.sorted().map(([kind, times]) => `${kind} ${times}`)
    console.log(`faults: ${faults.join(', ') || 'none'}`)
    const seeds = `${this.#count} seeds, ${this.#count - this.#failed} passed, ${this.#failed} failed`
    console.log(`sim: ${seeds}, ${virtualHours(this.#time)} virtual hours, trace ${this.#trace.hex()}`)
    return this.#failed === 0 ? 0 : 1
  }
}

function flagsOf({ seed, profile, draw }: Run, seconds: string | undefined): string {
  const length = seconds === undefined ? '' : ` --virtual-seconds ${seconds}`
  const kind = profile === 'swarm' ? '' : ` --profile ${profile}`
  const drawn = draw === NEWEST_DRAW ? '' : ` --draw ${draw}`
  return `--seed ${seed}${length}${kind}${drawn}`
}

function detail(report: SeedReport): void {
  const { seed, ok, acknowledged, failed, unknown, committed, trace } = report
  const seconds = (report.time / SECOND).toFixed(1)
  console.log(
    `seed ${seed} ${ok ? 'ok' : 'FAILED'} ${seconds} s, ${committed} entries, ${acknowledged} ok ${failed} failed ${unknown} unknown, trace ${trace}`,
  )
  for (const note of report.notes) console.log(`  ${note}`)
}

try {
  process.exitCode = main()
} catch (error) {
  if (!(error instanceof UsageError)) throw error
  console.error(`sim: ${error.message}`)
  process.exitCode = 2
}
