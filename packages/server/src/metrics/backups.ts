import { Gauge, type Registry } from 'prom-client'

/** How the scheduled backups of this member are going. Times are in milliseconds since 1970. */
export class BackupMetrics {
  readonly #everyMs: number
  readonly #latest: Gauge
  readonly #due: Gauge
  readonly #failing: Gauge

  constructor(registry: Registry, everyMs: number) {
    const registers = [registry]
    this.#everyMs = everyMs
    this.#latest = new Gauge({
      name: 'kvorum_backup_last_timestamp_seconds',
      help: 'When this member made its last backup; 0: none yet. Only with --backup-dirs.',
      registers,
    })
    this.#due = new Gauge({
      name: 'kvorum_backup_due_timestamp_seconds',
      help: 'When the next backup of this member is due; the first is due when it starts. Only with --backup-dirs.',
      registers,
    })
    this.#failing = new Gauge({
      name: 'kvorum_backup_failing',
      help: '1 if the last attempt at a backup failed, even in just one of its directories. Only with --backup-dirs.',
      registers,
    })
    this.#due.set(Date.now() / 1000)
  }

  /** Of the newest backup; undefined: there is none. */
  setLatest(takenAt: number | undefined): void {
    this.#latest.set((takenAt ?? 0) / 1000)
    if (takenAt !== undefined) this.#due.set((takenAt + this.#everyMs) / 1000)
  }

  setFailing(isFailing: boolean): void {
    this.#failing.set(Number(isFailing))
  }
}
