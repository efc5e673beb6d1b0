import { inspect } from 'node:util'
import { KvorumError, type ConnectOptions, type KvorumClient } from '@kvorum/client'
import { SECOND, type Micros, type Schedule } from '@kvorum/sim'
import type { DrawnFaults } from './drawnFaults.js'
import type { Faults } from './faults.js'
import { refuseFakeTimers } from './fakeTimers.js'
import { named } from './named.js'
import { checkNames } from './optionNames.js'
import type { SimulatedClock } from './simulatedClock.js'
import { World } from './world.js'

export interface SimulationOptions {
  /** A non-negative integer. Default: a random seed, which is included in the error message if the test fails. */
  readonly seed?: number
  /** Number of servers, from 1 to 9. Default: 3. */
  readonly nodes?: number
  /**
   * Random faults to inject, derived from the seed. `true` enables a mix of all kinds. Default: none, apart from those
   * that the test injects itself.
   */
  readonly faults?: boolean | DrawnFaults
  /** Simulated seconds after which the test is considered stuck, and fails. Default: 600. */
  readonly secondsMax?: number
}

/** The argument that `simulate` passes to the test function. */
export interface Simulation {
  /** A client connected to the simulated cluster. */
  readonly db: KvorumClient
  readonly clock: SimulatedClock
  readonly faults: Faults
  /** Returns a random number in [0, 1), derived from the seed. Use it instead of `Math.random`. */
  readonly random: () => number
  /**
   * Creates another client, to act as a separate process. Closing it simulates a crash of that process: its leases remain
   * until they expire. All clients are closed when the test ends.
   */
  readonly connect: (
    options?: Omit<ConnectOptions, 'endpoints' | 'clock' | 'tls' | 'channelOptions'>,
  ) => KvorumClient
}

/** The result of a successful simulation. */
export interface Run<Value> {
  readonly seed: number
  /** The value that the test function returned. */
  readonly value: Value
  /** Simulated seconds that elapsed. */
  readonly seconds: number
  /**
   * A timestamped line for every completed call and every fault. Very long runs keep only the most recent lines. The
   * same seed produces the same history.
   */
  readonly history: readonly string[]
  /** A hash of everything that happened, including inside the servers. */
  readonly trace: string
}

/**
 * Runs `test` against a simulated cluster in this process. Simulated time stands still while any code is ready to run,
 * and jumps ahead when everything is waiting. The same seed produces the same run. If the test fails, `simulate`
 * rejects with the test's error, with the seed and the most recent events appended to its message.
 *
 * The seed does not control real timers, files, sockets or threads. This includes password hashing, which runs in
 * threads.
 */
export async function simulate<Value>(
  options: SimulationOptions,
  test: (simulation: Simulation) => Promise<Value>,
): Promise<Run<Value>> {
  const { seed, nodes, faults, secondsMax } = checked(options)
  await refuseFakeTimers()
  const world = new World(seed, nodes)
  const { schedule, history } = world
  try {
    world.begin(faults)
    const value = await drive(schedule, () => world.run(test), secondsMax * SECOND)
    return {
      seed,
      value,
      seconds: schedule.now / SECOND,
      history: history.lines,
      trace: schedule.trace.hex(),
    }
  } catch (error) {
    throw named(error, seed, schedule.now / SECOND, history.lines)
  } finally {
    world.close()
  }
}

const NODES_MAX = 9
const FAULT_SETTINGS = ['crashEvery', 'isolateEvery', 'pauseEvery', 'lastsMax', 'lossChance'] as const

function checked(options: SimulationOptions): Required<SimulationOptions> {
  checkNames('simulate', options, ['seed', 'nodes', 'faults', 'secondsMax'])
  const { seed = Math.floor(Math.random() * 2 ** 32), nodes = 3, faults = false, secondsMax = 600 } = options
  const refuse = (what: string): never => {
    throw new KvorumError('ERR_KV_INVALID_ARGUMENT', what)
  }
  if (!Number.isSafeInteger(seed) || seed < 0)
    refuse(`seed must be a non-negative integer, not ${inspect(seed)}`)
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX)
    refuse(`nodes must be 1 to ${NODES_MAX}, not ${nodes}`)
  if (!(secondsMax > 0)) refuse(`secondsMax must be above 0, not ${secondsMax}`)
  if (typeof faults === 'object' && faults !== null) checkNames('faults', faults, FAULT_SETTINGS)
  else if (typeof faults !== 'boolean')
    refuse(`faults must be true, false or an object, not ${String(faults)}`)
  for (const name of FAULT_SETTINGS) {
    const value = typeof faults === 'object' ? (faults[name] ?? 0) : 0
    if (!Number.isFinite(value) || value < 0)
      refuse(`faults.${name} must be a finite number, 0 or more, not ${value}`)
    if (name === 'lossChance' && value > 1) refuse(`faults.lossChance must be 0 to 1, not ${value}`)
  }
  return { seed, nodes, faults, secondsMax }
}

/** One event after the other; between them everything runs that promises have to do. */
function drive<Value>(schedule: Schedule, work: () => Promise<Value>, timeMax: Micros): Promise<Value> {
  const until = schedule.now + timeMax
  return new Promise((resolve, reject) => {
    let over = false
    const next = (): void => {
      if (over) return
      try {
        if (schedule.now > until) throw stuck(timeMax)
        schedule.step()
        // Immediates come when no promise has anything to do.
        setImmediate(next)
      } catch (error) {
        reject(error as Error)
      }
    }
    work()
      .finally(() => (over = true))
      .then(resolve, reject)
    setImmediate(next)
  })
}

const stuck = (time: Micros): Error =>
  new Error(
    `the test has not ended after ${time / SECOND} simulated seconds: does it wait for something that is not simulated, such as a real timer instead of clock.timer?`,
  )
