import { pb, type Init } from '@kvorum/protocol'
import { checkObject } from './arguments.js'
import { invalid } from './error.js'
import { bytesOf, ownKeys, requestKeys, type Bytes, type Keys } from './keys.js'
import { idOf, shown, wholeNumber } from './numbers.js'
import {
  deleteRequest,
  deleteResult,
  oneOf,
  putRequest,
  putResult,
  rangeRequest,
  rangeResult,
  revisionOf,
  type DeleteOptions,
  type DeleteResult,
  type PutOptions,
  type PutResult,
  type RangeOptions,
  type RangeResult,
} from './operations.js'
import { checkNames } from './optionNames.js'
import type { CallOptions } from './options.js'

export type Relation = '=' | '!=' | '>' | '<'

/**
 * A condition that must hold for every key in its range. For a missing key, the version, revisions and lease count as
 * zero, and any comparison of the value fails.
 */
export type Comparison = { readonly keys: Keys; readonly relation: Relation } & (
  | { readonly target: 'version' | 'create' | 'mod'; readonly operand: number }
  | { readonly target: 'lease'; readonly operand: bigint }
  | { readonly target: 'value'; readonly operand: Bytes }
)

/** With bytes of its own: what is handed in may change before the transaction is sent. */
function own(comparison: Comparison): Comparison {
  checkObject('a comparison', comparison)
  const keys = ownKeys(comparison.keys)
  if (comparison.target !== 'value') return { ...comparison, keys }
  return { ...comparison, keys, operand: bytesOf('a value to compare with', comparison.operand) }
}

/** Builds the conditions of a transaction. `create` and `mod` compare a key's `createRevision` and `modRevision`. */
export const compare = {
  version: (keys: Keys, relation: Relation, operand: number): Comparison =>
    own({ target: 'version', keys, relation, operand }),
  create: (keys: Keys, relation: Relation, operand: number): Comparison =>
    own({ target: 'create', keys, relation, operand }),
  mod: (keys: Keys, relation: Relation, operand: number): Comparison =>
    own({ target: 'mod', keys, relation, operand }),
  value: (keys: Keys, relation: Relation, operand: Bytes): Comparison =>
    own({ target: 'value', keys, relation, operand }),
  lease: (keys: Keys, relation: Relation, operand: bigint): Comparison =>
    own({ target: 'lease', keys, relation, operand }),
  exists: (key: Bytes): Comparison => compare.create({ key }, '>', 0),
  missing: (key: Bytes): Comparison => compare.create({ key }, '=', 0),
} as const

export type Operation =
  | { readonly kind: 'put'; readonly request: Init<pb.PutRequest> }
  | { readonly kind: 'delete'; readonly request: Init<pb.DeleteRangeRequest> }
  | { readonly kind: 'range'; readonly request: Init<pb.RangeRequest> }
  | { readonly kind: 'txn'; readonly txn: Txn }

/** Builds the operations of a transaction. They take the same arguments as the corresponding client methods. */
export const op = {
  put: (key: Bytes, value: Bytes, options?: PutOptions): Operation => ({
    kind: 'put',
    request: putRequest(key, value, options),
  }),
  delete: (keys: Keys, options?: DeleteOptions): Operation => ({
    kind: 'delete',
    request: deleteRequest(keys, options),
  }),
  range: (keys: Keys, options?: Omit<RangeOptions, 'maxAgeMs'>): Operation => ({
    kind: 'range',
    request: rangeRequest(keys, withoutAge(options)),
  }),
  get: (key: Bytes): Operation => ({ kind: 'range', request: rangeRequest({ key }) }),
  txn: (txn: Txn): Operation => ({ kind: 'txn', txn }),
} as const

/** Operations of a transaction are all of one moment. */
function withoutAge(options: RangeOptions = {}): RangeOptions {
  if (options?.maxAgeMs === undefined) return options
  throw invalid('an operation of a transaction cannot have maxAgeMs')
}

/** A transaction. Atomically runs `success` if every comparison holds, and `failure` otherwise. */
export interface Txn {
  readonly compares?: readonly Comparison[]
  readonly success?: readonly Operation[]
  readonly failure?: readonly Operation[]
}

export interface TxnResult {
  readonly kind: 'txn'
  readonly revision: number
  /** True if every comparison held and `success` ran; false if `failure` ran. */
  readonly succeeded: boolean
  /** One result for each operation of the branch that ran. */
  readonly results: readonly OperationResult[]
}

export type OperationResult = PutResult | DeleteResult | RangeResult | TxnResult

const RELATION = {
  '=': pb.CompareCompareResult.EQUAL,
  '!=': pb.CompareCompareResult.NOT_EQUAL,
  '>': pb.CompareCompareResult.GREATER,
  '<': pb.CompareCompareResult.LESS,
} as const

function compareMessage(comparison: Comparison): Init<pb.Compare> {
  checkNames('comparison', comparison)
  const result = oneOf('the relation of a comparison', RELATION, comparison.relation)
  const base = { ...requestKeys(comparison.keys), result }
  const { CompareCompareTarget: target } = pb
  const count = (operand: number): number => wholeNumber('the operand of a comparison', operand)
  switch (comparison.target) {
    case 'version':
      return { ...base, target: target.VERSION, version: count(comparison.operand) }
    case 'create':
      return { ...base, target: target.CREATE, create_revision: count(comparison.operand) }
    case 'mod':
      return { ...base, target: target.MOD, mod_revision: count(comparison.operand) }
    case 'lease':
      return { ...base, target: target.LEASE, lease: idOf('the operand of a comparison', comparison.operand) }
    case 'value':
      return {
        ...base,
        target: target.VALUE,
        value: bytesOf('a value to compare with', comparison.operand),
      }
    default:
      throw invalid('the target of a comparison must be version, create, mod, lease or value')
  }
}

function operationMessage(operation: Operation): Init<pb.RequestOp> {
  switch (operation?.kind) {
    case 'put':
      return { request_put: operation.request }
    case 'delete':
      return { request_delete_range: operation.request }
    case 'range':
      return { request_range: operation.request }
    case 'txn':
      return { request_txn: txnRequest(operation.txn) }
    default:
      throw invalid(
        `an operation of a transaction must be created with op.put, op.get and so on, not ${shown(operation)}`,
      )
  }
}

export function txnRequest(txn: Txn): Init<pb.TxnRequest> {
  checkNames('txn', txn)
  return {
    compare: listOf('compares', txn.compares).map(compareMessage),
    success: listOf('success', txn.success).map(operationMessage),
    failure: listOf('failure', txn.failure).map(operationMessage),
  }
}

function listOf<Item>(name: string, items: readonly Item[] | undefined): readonly Item[] {
  if (items === undefined) return []
  // Array.from fills holes, which `map` would pass over.
  if (Array.isArray(items)) return Array.from<Item>(items)
  throw invalid(`${name} of a transaction must be an array, not ${shown(items)}`)
}

/** Whether no branch can change anything, so that a repetition is harmless. */
export const isReadOnly = (txn: Txn): boolean =>
  [...(txn.success ?? []), ...(txn.failure ?? [])].every(
    operation => operation.kind === 'range' || (operation.kind === 'txn' && isReadOnly(operation.txn)),
  )

/** A nested transaction has no revision in its header: it is that of the one around it. */
export const txnResult = (message: pb.TxnResponse, revision = revisionOf(message)): TxnResult => ({
  kind: 'txn',
  revision,
  succeeded: message.succeeded,
  results: message.responses.map(response => operationResult(response, revision)),
})

function operationResult(message: pb.ResponseOp, revision: number): OperationResult {
  if (message.response_put !== null) return putResult(message.response_put)
  if (message.response_delete_range !== null) return deleteResult(message.response_delete_range)
  if (message.response_txn !== null) return txnResult(message.response_txn, revision)
  if (message.response_range !== null) return rangeResult(message.response_range)
  throw new TypeError('the response to a transaction contains an unknown operation')
}

/** Builds a transaction step by step: `db.txn().if(...).do(...).else(...).commit()`. */
export class TxnBuilder {
  readonly #commit: (txn: Txn, options?: CallOptions) => Promise<TxnResult>
  readonly #txn: Required<Txn>

  constructor(
    commit: (txn: Txn, options?: CallOptions) => Promise<TxnResult>,
    txn: Required<Txn> = { compares: [], success: [], failure: [] },
  ) {
    this.#commit = commit
    this.#txn = txn
  }

  /** Adds conditions, all of which must hold. */
  if(...compares: Comparison[]): TxnBuilder {
    const all = [...this.#txn.compares, ...compares.map(own)]
    return new TxnBuilder(this.#commit, { ...this.#txn, compares: all })
  }

  /**
   * Adds operations to run if all conditions hold. Not named `then`, because `await` would treat the builder as a
   * promise.
   */
  do(...operations: Operation[]): TxnBuilder {
    return new TxnBuilder(this.#commit, { ...this.#txn, success: [...this.#txn.success, ...operations] })
  }

  /** Adds operations to run if any condition fails. */
  else(...operations: Operation[]): TxnBuilder {
    return new TxnBuilder(this.#commit, { ...this.#txn, failure: [...this.#txn.failure, ...operations] })
  }

  /** Runs the transaction. A failed condition is not an error: check `succeeded` in the result. */
  commit(options?: CallOptions): Promise<TxnResult> {
    return this.#commit(this.#txn, options)
  }
}
