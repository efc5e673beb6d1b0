import { pino } from 'pino'
import type { LogOutput } from './config/logFlags.js'
import { LogSink } from './logSink.js'

/** What the server needs of a logger; pino and most others fit. Fields never hold keys, values or secrets. */
export interface Logger {
  debug(fields: object, message: string): void
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
  fatal(fields: object, message: string): void
}

export interface ProcessLogger extends Logger {
  /** Writes what is buffered, as far as it is taken in a moment; for when the process ends. */
  flush(): void
  /** A text as it is, among the lines. */
  say(text: string): void
}

export interface LogOptions {
  readonly level: string
  readonly format: 'json' | 'console'
  /** A file descriptor or a path; standard error by default, as in etcd. */
  readonly destination?: number | string
  /** Several of them, instead. */
  readonly outputs?: readonly LogOutput[]
}

/**
 * Nobody waits for whoever reads the lines; see LogSink. Throws what the file system throws for a file that cannot be
 * opened.
 */
export function createLogger({ level, format, destination = 2, outputs }: LogOptions): ProcessLogger {
  const shape = format === 'json' ? (line: string) => line : consoleLine
  const single = typeof destination === 'string' ? { path: destination, rotation: null } : destination
  const sinks = (outputs ?? [single]).map(output => new LogSink(output, count => shape(lostLine(count))))
  const write = (line: string): void => sinks.forEach(sink => sink.write(line))
  const logger = pino(
    {
      level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: label => ({ level: label }) },
    },
    { write: line => write(shape(line)) },
  )
  return Object.assign(logger, {
    flush: () => sinks.forEach(sink => sink.flush()),
    say: write,
  }) as unknown as ProcessLogger
}

const lostLine = (count: number): string =>
  `${JSON.stringify({
    level: 'warn',
    time: new Date().toISOString(),
    lines: count,
    msg: 'log lines were dropped here because the output was not read fast enough',
  })}\n`

/** One record as text for people: time, level, message, then the fields. */
export function consoleLine(json: string): string {
  const { time, level, msg, ...fields } = JSON.parse(json) as Record<string, unknown>
  const rest = Object.entries(fields).map(
    ([name, value]) => ` ${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  )
  return `${String(time)} ${String(level).toUpperCase().padEnd(5)} ${String(msg)}${rest.join('')}\n`
}

export const SILENT: Logger = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: () => {},
  fatal: () => {},
}
