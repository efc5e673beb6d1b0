import { startBank } from './bank.js'
import { startLease } from './lease.js'
import { startListAppend } from './listAppend.js'
import { startLock } from './lock.js'
import { startRegister } from './register.js'
import { startSession } from './session.js'
import { startSet } from './set.js'
import { startWatch } from './watch.js'
import type { StartWorkload } from './workload.js'

export const WORKLOADS: Readonly<Record<string, StartWorkload>> = {
  register: startRegister,
  set: startSet,
  bank: startBank,
  'list-append': startListAppend,
  watch: startWatch,
  lease: startLease,
  lock: startLock,
  session: startSession,
}
