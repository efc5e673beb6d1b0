import { createHash } from 'node:crypto'
import {
  EMPTY,
  type AuthState,
  type CommandHeader,
  type ErrorCode,
  type KeyRange,
  type ShardCommand,
  TRUSTED,
  unreachable,
} from '@kvorum/model'
import { applyCommand, type Machine, type Overlay, type Step } from '@kvorum/machine'
import {
  applyAuthCommand,
  authorise,
  changeAlarm,
  rightsOf,
  type Alarms,
  type AuthCommand,
} from '@kvorum/placement'
import { Passwords } from '../auth/passwords.js'
import { guardOf } from '../snapshot/alarmBucket.js'
import { SnapshotError } from '../snapshot/sourceFile.js'
import { USE_SNAPSHOT, type Change, type LoggedChange, type Sender } from './changes.js'

/**
 * Carries out what etcd would have carried out at its next start: entries behind its database, in their order, each by
 * the users and roles, alarms and leases of its moment. What etcd refused is refused here.
 */
export interface Replay {
  readonly machine: Machine
  readonly overlay: Overlay
  readonly run: <Value>(step: Step<Value>) => Promise<Value>
  /** Seconds. */
  readonly leaseTtlMin: number
  auth: AuthState
  alarms: Alarms
}

export async function replayEntry(replay: Replay, logged: LoggedChange, index: number): Promise<void> {
  const { change, sender } = logged
  switch (change.kind) {
    case 'nothing':
      return
    case 'unsupported':
      throw tooMuch(index, change.code)
    case 'shard':
      return applyToShard(replay, change, sender, index)
    case 'auth':
      return applyAuth(replay, change.command, sender, index)
    case 'password': {
      const { kind: _, change: kind, name, text } = change
      return applyAuth(replay, { kind, name, password: await hashOf(name, text, index) }, sender, index)
    }
    case 'alarm': {
      const { change: what, alarm } = change
      const changed = changeAlarm(replay, what, alarm)
      if (!changed.ok) throw tooMuch(index, changed.error.code)
      return carryOut(replay, { kind: 'guard', guard: guardOf(replay.alarms) }, {}, index)
    }
    default:
      return unreachable(change)
  }
}

/** The salt is the same for every member that is made of the same log, so that they have the same users. */
async function hashOf(name: string, text: string, index: number): Promise<Uint8Array> {
  const salt = createHash('sha256').update(`${index} ${name}`).digest()
  const hashed = await new Passwords().hash(text, salt)
  if (!hashed.ok) throw tooMuch(index, hashed.error.code)
  return hashed.value
}

async function applyToShard(
  replay: Replay,
  { command, needs, attaches }: Extract<Change, { kind: 'shard' }>,
  sender: Sender,
  index: number,
): Promise<void> {
  const { auth } = replay
  const isOld = auth.enabled && sender.authRevision < auth.revision
  if (needs.kind === 'keys' && (isOld || authorise(auth, sender.user, needs) !== null)) return
  const writable = attaches && auth.enabled ? writableBy(auth, sender, isOld) : null
  await carryOut(replay, raised(command, replay), writable === null ? {} : { writable }, index)
}

/** Null: everything. */
function writableBy(auth: AuthState, { user }: Sender, isOld: boolean): readonly KeyRange[] | null {
  const rights = rightsOf(auth, user)
  if (rights?.root === true) return null
  return rights === null || isOld ? [] : rights.writable
}

const raised = (command: ShardCommand, { leaseTtlMin }: Replay): ShardCommand =>
  command.kind === 'leaseGrant' ? { ...command, ttl: Math.max(command.ttl, leaseTtlMin) } : command

async function applyAuth(replay: Replay, command: AuthCommand, sender: Sender, index: number): Promise<void> {
  const { auth } = replay
  if (authorise(auth, sender.user, { kind: 'root' }) !== null) return
  const outcome = applyAuthCommand(auth, command, index)
  if (!outcome.ok) {
    if (outcome.error.code === 'tooManyRequests') throw tooMuch(index, outcome.error.code)
    return
  }
  replay.auth = outcome.value.state
  const { fence: revision, enabled } = replay.auth
  if (revision !== auth.fence)
    await carryOut(replay, { kind: 'authFence', fence: { revision, enabled } }, {}, index)
}

/** What etcd refuses, too, for the same reasons. */
const REFUSED: ReadonlySet<ErrorCode> = new Set([
  'compacted',
  'corrupt',
  'futureRevision',
  'keyNotFound',
  'leaseExists',
  'leaseNotFound',
  'noSpace',
  'permissionDenied',
])

export async function carryOut(
  { machine, overlay, run, auth }: Replay,
  command: ShardCommand,
  header: Pick<CommandHeader, 'writable'>,
  index: number,
): Promise<void> {
  const at = { index: machine.applied + 1, term: machine.appliedTerm, data: EMPTY }
  const authRevision = auth.enabled ? TRUSTED.fence : null
  const whole = { authRevision, session: null, ...header }
  const { result } = await run(applyCommand(machine, overlay, { ...at, command, header: whole }, null))
  if (!result.ok && !REFUSED.has(result.error.code)) throw tooMuch(index, result.error.code)
}

const tooMuch = (index: number, code: ErrorCode): SnapshotError =>
  new SnapshotError(`Entry ${index} of etcd's log cannot be applied by kvorum (${code}). ${USE_SNAPSHOT}`)
