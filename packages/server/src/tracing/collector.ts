import { performance } from 'node:perf_hooks'
import { ExportResultCode, type ExportResult } from '@opentelemetry/core'
import type { ReadableSpan, SpanExporter } from '@opentelemetry/sdk-trace'
import type { Logger } from '../logging.js'

/** How long a collector that took nothing is left alone. */
const PAUSE_MS = 5000

/**
 * Hands spans on, and tells the log when the collector stops taking them and when it takes them again. While it does not,
 * spans are thrown away before anything is done for them.
 */
export class Collector implements SpanExporter {
  readonly #address: string
  readonly #exporter: SpanExporter
  readonly #logger: Logger
  readonly #now: () => number
  #isAway = false
  #pausedUntil = 0

  constructor(address: string, exporter: SpanExporter, logger: Logger, now = () => performance.now()) {
    this.#address = address
    this.#exporter = exporter
    this.#logger = logger
    this.#now = now
  }

  export(spans: ReadableSpan[], done: (result: ExportResult) => void): void {
    // Whoever gathers the spans has nothing to do about a failure.
    const over = (): void => done({ code: ExportResultCode.SUCCESS })
    if (this.#now() < this.#pausedUntil) return over()
    this.#exporter.export(spans, ({ code, error }) => {
      if (code === ExportResultCode.SUCCESS) this.#took()
      else this.#refused(error)
      over()
    })
  }

  #took(): void {
    if (this.#isAway)
      this.#logger.info({ collector: this.#address }, 'the collector is accepting traces again')
    this.#isAway = false
  }

  #refused(error: Error | undefined): void {
    this.#pausedUntil = this.#now() + PAUSE_MS
    if (!this.#isAway)
      this.#logger.warn(
        { collector: this.#address, error: error?.message ?? 'unknown' },
        'the collector is not accepting traces. They are dropped until it does; requests are not affected; ' +
          'see --distributed-tracing-address',
      )
    this.#isAway = true
  }

  shutdown(): Promise<void> {
    return this.#exporter.shutdown()
  }
}
