import { performance } from 'node:perf_hooks'
import type { CallMetrics, CallTotals } from '../metrics/calls.js'
import type { DiskTimes } from '../metrics/disk.js'
import { percentileOf } from '../metrics/durations.js'
import { loopDelayMs, monitorLoop } from '../metrics/loopDelay.js'

/** How busy and how quick this process has been over the last seconds. */
export interface Vitals {
  /** Processors in use. */
  readonly cpu: number
  readonly eventLoopDelayMs: number
  readonly diskWriteMs: number
  readonly writesPerSecond: number
  readonly readsPerSecond: number
  readonly callMs: number
}

interface Sample {
  readonly at: number
  readonly cpuMicros: number
  readonly calls: CallTotals
}

const SAMPLE_MS = 1_000
/** Samples that the figures are taken over. */
const WINDOW = 5
/** Nobody has asked for so long: measuring stops. */
const IDLE_MS = 60_000
const NOTHING: Vitals = {
  cpu: 0,
  eventLoopDelayMs: 0,
  diskWriteMs: 0,
  writesPerSecond: 0,
  readsPerSecond: 0,
  callMs: 0,
}

/** Measures from the first question on, and for a minute after the last one. */
export class VitalsMeter {
  readonly #calls: Pick<CallMetrics, 'totals'>
  readonly #disk: Pick<DiskTimes, 'latestWrites'>
  readonly #delays = monitorLoop()
  #samples: Sample[] = []
  #late: number[] = []
  #timer: NodeJS.Timeout | null = null
  #askedAt = 0

  constructor(calls: Pick<CallMetrics, 'totals'>, disk: Pick<DiskTimes, 'latestWrites'>) {
    this.#calls = calls
    this.#disk = disk
  }

  read(): Vitals {
    this.#askedAt = performance.now()
    if (this.#timer === null) this.#begin()
    const [first, last] = [this.#samples[0]!, this.#sampleNow()]
    const seconds = (last.at - first.at) / 1000
    // The first answer has nothing to compare with.
    if (seconds < SAMPLE_MS / 2000) return { ...NOTHING, diskWriteMs: this.#diskWriteMs() }
    const per = (count: number): number => Math.round((10 * count) / seconds) / 10
    return {
      cpu: Math.round((last.cpuMicros - first.cpuMicros) / 1e4 / seconds) / 100,
      eventLoopDelayMs: Math.round(Math.max(0, ...this.#late)),
      diskWriteMs: this.#diskWriteMs(),
      writesPerSecond: per(last.calls.writes - first.calls.writes),
      readsPerSecond: per(last.calls.reads - first.calls.reads),
      callMs: percentileOf(0.99, last.calls.durations, first.calls.durations) * 1000,
    }
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
    this.#timer = null
    this.#delays.disable()
    this.#samples = []
    this.#late = []
  }

  #begin(): void {
    this.#delays.enable()
    this.#samples = [this.#sampleNow()]
    // After a stall, this timer may run before the one that records it, and the reset in between would lose the stall.
    this.#timer = setInterval(() => setImmediate(() => this.#sample()), SAMPLE_MS).unref()
  }

  #sample(): void {
    if (this.#timer === null) return
    if (performance.now() - this.#askedAt > IDLE_MS) return this.close()
    this.#samples = [...this.#samples, this.#sampleNow()].slice(-WINDOW)
    // In a report, 0 means that nothing has been measured yet.
    const late = Math.max(1, loopDelayMs(this.#delays, 99))
    this.#late = [...this.#late, late].slice(-WINDOW)
    this.#delays.reset()
  }

  #sampleNow(): Sample {
    const { user, system } = process.cpuUsage()
    return { at: performance.now(), cpuMicros: user + system, calls: this.#calls.totals() }
  }

  #diskWriteMs(): number {
    const since = performance.now() - WINDOW * SAMPLE_MS
    const recent = this.#disk
      .latestWrites()
      .filter(({ at }) => at >= since)
      .map(({ ms }) => ms)
      .sort((a, b) => a - b)
    return Math.round(10 * (recent[Math.floor(0.99 * recent.length)] ?? 0)) / 10
  }
}
