import type { Registry } from 'prom-client'
import type { EventLog } from '../overview/eventLog.js'
import { readMetric } from './readMetric.js'

/** A time and no counter: a repair may restart the member, and be over before the next scrape. */
export const registerDamage = (registry: Registry, events: EventLog): void =>
  readMetric(
    registry,
    'gauge',
    'kvorum_damage_last_timestamp_seconds',
    'When this member last found damaged data on its disk; 0 if it remembers none.',
    () => {
      const time = events.lastDamage()
      return [{ labels: {}, value: time === null ? 0 : Date.parse(time) / 1000 }]
    },
  )
