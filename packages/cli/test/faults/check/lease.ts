/** Times are milliseconds on the client's monotonic clock. */
export type LeaseEvent =
  /** A grant or keep-alive succeeded. `until` is the time it was sent plus the TTL. */
  | { readonly kind: 'renewed'; readonly until: number }
  | { readonly kind: 'revoking' }
  | { readonly kind: 'revoked' }
  /** A linearizable read, answered at `time`, found this many of the lease's keys. */
  | { readonly kind: 'read'; readonly time: number; readonly keys: number }

/** What one client saw of a lease, in order. Reads start once the keys are attached. */
export interface LeaseLife {
  readonly name: string
  readonly keys: number
  readonly events: readonly LeaseEvent[]
}

/** A lease lasts as long as promised, ends for good, and takes all its keys with it at once. */
export function* checkLease({ name, keys, events }: LeaseLife): Generator<string> {
  let promised = -Infinity
  let hasEnded = false
  for (const event of events) {
    switch (event.kind) {
      case 'renewed':
        if (hasEnded) yield `lease ${name} was renewed after it ended`
        promised = event.until
        break
      case 'revoking':
        promised = -Infinity
        break
      case 'revoked':
        hasEnded = true
        break
      case 'read':
        if (event.keys > 0 && event.keys < keys) yield `lease ${name} has only ${event.keys} of ${keys} keys`
        if (event.keys > 0 && hasEnded) yield `lease ${name} has keys after it ended`
        if (event.keys === 0 && event.time < promised)
          yield `lease ${name} expired ${Math.ceil(promised - event.time)} ms early`
        hasEnded ||= event.keys === 0
    }
  }
  if (!hasEnded) yield `lease ${name} never expired`
}
