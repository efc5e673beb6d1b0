import { configuration, type Configuration, type Plan } from './configuration.js'
import {
  attachOver,
  END_LEASE,
  END_LEASE_OVER,
  sessionWrite,
  sessionWriteOver,
  snapshot,
  split,
  transaction,
} from './plans.js'

const INTO_HOME = { merge: { left: 1, right: 2 } } as const
const SPLIT_AND_BACK = { splits: [split('b')], merge: { left: 1, right: 3 } } as const
const DYING = {
  coordinatorCrash: true,
  patientShards: true,
  prompt: ['oracle', 'answers', 'leaders'],
} as const

export const MERGES = {
  'a write, a read': { ...INTO_HOME, writes: ['x'], reads: [snapshot('x')] },
  'a write, a read by an old map': { ...INTO_HOME, writes: ['x'], reads: [snapshot('x')], oldMap: true },
  'a write, a read, a deposed leader': {
    ...INTO_HOME,
    writes: ['x'],
    reads: [snapshot('x')],
    terms: [1, 2],
    prompt: ['oracle', 'answers'],
  },
  'a write, tails that are lost': {
    ...INTO_HOME,
    writes: ['x'],
    terms: [2, 2],
    tails: true,
    prompt: ['oracle'],
  },
  'a write, a read, oracle failover': {
    ...INTO_HOME,
    writes: ['x'],
    reads: [snapshot('x')],
    oracleFailover: true,
  },
  'two writes of a key that is split off and comes back': {
    ...SPLIT_AND_BACK,
    writes: ['c', 'c'],
    prompt: ['oracle'],
  },
  'a transaction over both shards': {
    ...INTO_HOME,
    transactions: [transaction(['a', 'x'])],
    mustFinish: true,
  },
  'the primary is absorbed, the coordinator dies': {
    ...INTO_HOME,
    ...DYING,
    shards: 3,
    transactions: [transaction(['c', 'x'])],
  },
  'the left shard ends a transaction after the right one': {
    ...DYING,
    shards: 3,
    merge: { left: 2, right: 3 },
    transactions: [transaction(['a', 'c', 'x'])],
  },
  'a shard with an heir is absorbed': {
    ...INTO_HOME,
    ...DYING,
    patientShards: false,
    splits: [split('y', 2)],
    transactions: [transaction(['a', 'y'])],
  },
  'a key is attached in the right shard, the lease ends': {
    ...INTO_HOME,
    writes: [END_LEASE],
    transactions: [attachOver('x'), END_LEASE_OVER],
    prompt: ['oracle', 'answers'],
  },
  'a session’s write before the merge and after it': {
    ...INTO_HOME,
    writes: [sessionWrite('x')],
    transactions: [sessionWriteOver('x')],
  },
} as const satisfies Readonly<Record<string, Plan>>

export const CLOSED_MERGES: readonly Configuration[] = Object.entries(MERGES).map(([name, plan]) =>
  configuration(`merge: ${name}`, plan),
)
