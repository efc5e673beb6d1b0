import { median } from '../table.js'
import { keyOf, LIBRARIES, type LibraryName } from './library.js'

/**
 * A program that does nothing but call: started by clientProcess.ts, with a library's name and the endpoints as arguments. Each
 * message from there is a load, and its answer what came of it.
 */

export interface Load {
  readonly request: 'put' | 'read'
  readonly inFlight: number
  /** All calls start together, and the program rests once they are answered. The rests do not count as time. */
  readonly inBursts: boolean
  readonly measureMs: number
  readonly keys: number
  readonly valueBytes: number
}

export interface Outcome {
  readonly calls: number
  readonly seconds: number
  readonly p50: number
  readonly p99: number
  /** Of this process, for each call. */
  readonly cpuMicros: number
  readonly failed: number
}

/** Long enough for the client to end its pipelined stream. */
const REST_MS = 200

const [name, ...endpoints] = process.argv.slice(2)
const library = await LIBRARIES[name as LibraryName].open(endpoints)
process.on('message', (load: Load) => void carryOut(load).then(outcome => process.send!(outcome)))
process.on('disconnect', () => process.exit())
process.send!('ready')

async function carryOut(load: Load): Promise<Outcome> {
  const value = Buffer.alloc(load.valueBytes, 'v')
  const times: number[] = []
  let [isOver, failed, restedMs] = [false, 0, 0]
  const lane = async (): Promise<void> => {
    do {
      const key = keyOf(Math.floor(Math.random() * load.keys))
      const begun = performance.now()
      try {
        await (load.request === 'put' ? library.put(key, value) : library.get(key))
        if (!isOver) times.push(performance.now() - begun)
      } catch {
        if (!isOver) failed++
        await after(10)
      }
    } while (!isOver && !load.inBursts)
  }
  const allLanes = (): Promise<unknown> => Promise.all(Array.from({ length: load.inFlight }, lane))
  const [begun, before] = [performance.now(), process.cpuUsage()]
  const steady = load.inBursts ? null : allLanes()
  if (steady !== null) await after(load.measureMs)
  else
    while (performance.now() - begun < load.measureMs) {
      restedMs += await rest()
      await allLanes()
    }
  const [cpu, ended] = [process.cpuUsage(before), performance.now()]
  isOver = true
  await steady
  times.sort((a, b) => a - b)
  return {
    calls: times.length,
    seconds: (ended - begun - restedMs) / 1000,
    p50: median(times),
    p99: times[Math.floor(times.length * 0.99)] ?? NaN,
    cpuMicros: (cpu.user + cpu.system) / times.length,
    failed,
  }
}

/** Returns how long it took. */
async function rest(): Promise<number> {
  const begun = performance.now()
  await after(REST_MS)
  return performance.now() - begun
}

function after(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}
