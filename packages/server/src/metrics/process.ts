import { readdirSync, readFileSync } from 'node:fs'
import { Counter, Gauge, type Registry } from 'prom-client'
import { loopDelayMs, monitorLoop } from './loopDelay.js'

export interface ProcessMetrics {
  read(): void
  close(): void
}

const MICROSECONDS = 1e6
const QUANTILES = [0.5, 0.9, 0.99, 0.999, 1] as const

/** CPU, memory, descriptors and how late the event loop runs. Of this server alone: nothing is global. */
export function createProcessMetrics(registry: Registry, histogram = monitorLoop()): ProcessMetrics {
  const registers = [registry]
  const gauge = (name: string, help: string): Gauge => new Gauge({ name, help, registers })
  const cpu = new Counter({
    name: 'process_cpu_seconds_total',
    help: 'User and system CPU time of the process, in seconds.',
    registers,
  })
  const resident = gauge('process_resident_memory_bytes', 'Resident memory of the process, in bytes.')
  const heap = gauge('nodejs_heap_size_used_bytes', 'JavaScript heap in use, in bytes.')
  const external = gauge('nodejs_external_memory_bytes', 'Memory used by buffers outside the heap, in bytes.')
  const descriptors = gauge('process_open_fds', 'Number of open file descriptors.')
  const limit = descriptorLimit()
  gauge('process_max_fds', 'Maximum number of open file descriptors.').set(limit)
  gauge('os_fd_limit', 'Maximum number of open file descriptors.').set(limit)
  const used = gauge('os_fd_used', 'Number of open file descriptors.')
  const virtual = gauge('process_virtual_memory_bytes', 'Virtual memory of the process, in bytes.')
  gauge('process_start_time_seconds', 'Start time of the process, in seconds since the Unix epoch.').set(
    Math.round(Date.now() / 1000 - process.uptime()),
  )
  const delay = new Gauge({
    name: 'kvorum_event_loop_delay_seconds',
    help: 'Event loop delay since the last scrape, in seconds, by quantile.',
    labelNames: ['quantile'],
    registers,
  })
  histogram.enable()
  return {
    read: () => {
      const cpuUsed = process.cpuUsage()
      cpu.reset()
      cpu.inc((cpuUsed.user + cpuUsed.system) / MICROSECONDS)
      const memory = process.memoryUsage()
      resident.set(memory.rss)
      heap.set(memory.heapUsed)
      external.set(memory.external)
      const open = openDescriptors()
      descriptors.set(open)
      used.set(open)
      virtual.set(virtualBytes())
      for (const quantile of QUANTILES)
        delay.set({ quantile: String(quantile) }, loopDelayMs(histogram, quantile * 100) / 1000)
      histogram.reset()
    },
    close: () => {
      histogram.disable()
    },
  }
}

/** 0 where the system does not tell. */
function openDescriptors(): number {
  try {
    return readdirSync('/proc/self/fd').length
  } catch {
    return 0
  }
}

/** 0 where the system does not tell. */
export const descriptorLimit = (): number => Number(fileMatch('/proc/self/limits', /^Max open files +(\d+)/m))

const virtualBytes = (): number => 1024 * Number(fileMatch('/proc/self/status', /^VmSize:\s+(\d+) kB/m))

function fileMatch(path: string, pattern: RegExp): string {
  try {
    return pattern.exec(readFileSync(path, 'utf8'))?.[1] ?? '0'
  } catch {
    return '0'
  }
}
