import { EMPTY, type KeyValue, type RangeOp, type RangeReply } from '@kvorum/model'

export const PAIR_CHARGE = 64

/** What a record adds to the size of an answer. Part of the replicated behaviour: replicas refuse alike. */
export const chargeOf = (kv: KeyValue): number => kv.key.length + kv.value.length + PAIR_CHARGE

/** A range's answer and its size. */
export interface ChargedRange {
  readonly reply: RangeReply
  readonly charge: number
}

export const matches = (op: RangeOp, kv: KeyValue): boolean =>
  (op.minMod === 0 || kv.mod >= op.minMod) &&
  (op.maxMod === 0 || kv.mod <= op.maxMod) &&
  (op.minCreate === 0 || kv.create >= op.minCreate) &&
  (op.maxCreate === 0 || kv.create <= op.maxCreate)

export const isFiltered = (op: RangeOp): boolean =>
  op.minMod !== 0 || op.maxMod !== 0 || op.minCreate !== 0 || op.maxCreate !== 0

export const shown = (op: RangeOp, kv: KeyValue): KeyValue => (op.keysOnly ? { ...kv, value: EMPTY } : kv)
