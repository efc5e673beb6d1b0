import { median } from '../table.js'
import { keyOf, LIBRARIES, type LibraryName } from './library.js'

/**
 * A program that does nothing but call: started by clientProcess.ts, with a library's name and the endpoints as arguments. Each
 * message from there is a load, and its answer what came of it.
 */

export interface Load {
  readonly request: 'put' | 'read'
  readonly inFlight: number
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

const [name, ...endpoints] = process.argv.slice(2)
const library = await LIBRARIES[name as LibraryName].open(endpoints)
process.on('message', (load: Load) => void carryOut(load).then(outcome => process.send!(outcome)))
process.on('disconnect', () => process.exit())
process.send!('ready')

async function carryOut(load: Load): Promise<Outcome> {
  const value = Buffer.alloc(load.valueBytes, 'v')
  const times: number[] = []
  let [isOver, failed] = [false, 0]
  const lane = async (): Promise<void> => {
    while (!isOver) {
      const key = keyOf(Math.floor(Math.random() * load.keys))
      const begun = performance.now()
      try {
        await (load.request === 'put' ? library.put(key, value) : library.get(key))
        if (!isOver) times.push(performance.now() - begun)
      } catch {
        if (!isOver) failed++
        await after(10)
      }
    }
  }
  const [begun, before] = [performance.now(), process.cpuUsage()]
  const lanes = Array.from({ length: load.inFlight }, lane)
  await after(load.measureMs)
  const [cpu, ended] = [process.cpuUsage(before), performance.now()]
  isOver = true
  await Promise.all(lanes)
  times.sort((a, b) => a - b)
  return {
    calls: times.length,
    seconds: (ended - begun) / 1000,
    p50: median(times),
    p99: times[Math.floor(times.length * 0.99)] ?? NaN,
    cpuMicros: (cpu.user + cpu.system) / times.length,
    failed,
  }
}

function after(ms: number): Promise<void> {
  return new Promise(resolve => setTimeout(resolve, ms))
}
