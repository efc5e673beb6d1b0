import { unreachable } from './assert.js'
import { type ByteReader, ByteWriter, MalformedError, readMany } from './codec.js'
import { leaseId } from './ids.js'
import { kindTable } from './level.js'
import type { Compare, CompareResult, Op, SortOrder, SortTarget } from './ops.js'
import { readRange, writeRange } from './rangeCodec.js'

export const OPS = { put: 1, delete: 2, range: 3, txn: 4 } as const
export const OP_KINDS = kindTable(OPS, {
  put: 1,
  delete: 1,
  range: 1,
  txn: 1,
})
const ORDERS: readonly SortOrder[] = ['none', 'ascend', 'descend']
const SORT_TARGETS: readonly SortTarget[] = ['key', 'version', 'create', 'mod', 'value']
const COMPARE_TARGETS: readonly Compare['target'][] = ['version', 'create', 'mod', 'value', 'lease']
const COMPARE_RESULTS: readonly CompareResult[] = ['equal', 'greater', 'less', 'notEqual']

/** Deeper transactions are refused at the edge; here the bound keeps hostile bytes from exhausting the stack. */
export const TXN_DEPTH_MAX = 64

/** Also used by the peer protocol, for queries that travel to another node. */
export function writeOp(out: ByteWriter, op: Op): void {
  out.u8(OPS[op.kind])
  switch (op.kind) {
    case 'put':
      out.bytes(op.key).bytes(op.value).u64(op.lease)
      out.bool(op.prevKv).bool(op.ignoreValue).bool(op.ignoreLease)
      return
    case 'delete':
      writeRange(out, op.range)
      out.bool(op.prevKv)
      return
    case 'range':
      writeRange(out, op.range)
      out.varint(op.limit).varint(op.revision)
      out.u8(ORDERS.indexOf(op.order)).u8(SORT_TARGETS.indexOf(op.target))
      out.bool(op.keysOnly).bool(op.countOnly)
      out.signed(op.minMod).signed(op.maxMod).signed(op.minCreate).signed(op.maxCreate)
      return
    case 'txn':
      out.varint(op.compares.length)
      for (const compare of op.compares) writeCompare(out, compare)
      for (const branch of [op.success, op.failure]) {
        out.varint(branch.length)
        for (const nested of branch) writeOp(out, nested)
      }
      return
    default:
      unreachable(op)
  }
}

export function encodeOp(op: Op): Uint8Array {
  const out = new ByteWriter()
  writeOp(out, op)
  return out.finish()
}

export function readOp(input: ByteReader, depth: number): Op {
  if (depth > TXN_DEPTH_MAX) throw new MalformedError('transaction nested too deeply')
  const kind = input.u8()
  switch (kind) {
    case OPS.put:
      return {
        kind: 'put',
        key: input.bytes(),
        value: input.bytes(),
        lease: leaseId(input.u64()),
        prevKv: input.bool(),
        ignoreValue: input.bool(),
        ignoreLease: input.bool(),
      }
    case OPS.delete:
      return { kind: 'delete', range: readRange(input), prevKv: input.bool() }
    case OPS.range:
      return {
        kind: 'range',
        range: readRange(input),
        limit: input.varint(),
        revision: input.varint(),
        order: pick(ORDERS, input.u8(), 'sort order'),
        target: pick(SORT_TARGETS, input.u8(), 'sort target'),
        keysOnly: input.bool(),
        countOnly: input.bool(),
        minMod: input.signed(),
        maxMod: input.signed(),
        minCreate: input.signed(),
        maxCreate: input.signed(),
      }
    case OPS.txn:
      return readTxn(input, depth)
    default:
      throw new MalformedError(`operation kind ${kind} is not known`)
  }
}

function readTxn(input: ByteReader, depth: number): Op {
  const readNested = (): Op => readOp(input, depth + 1)
  return {
    kind: 'txn',
    compares: readMany(input, readCompare),
    success: readMany(input, readNested),
    failure: readMany(input, readNested),
  }
}

function writeCompare(out: ByteWriter, compare: Compare): void {
  writeRange(out, compare.range)
  out.u8(COMPARE_RESULTS.indexOf(compare.result)).u8(COMPARE_TARGETS.indexOf(compare.target))
  switch (compare.target) {
    case 'value':
      out.bytes(compare.operand)
      return
    case 'lease':
      out.u64(compare.operand)
      return
    default:
      out.signed(compare.operand)
  }
}

function readCompare(input: ByteReader): Compare {
  const range = readRange(input)
  const result = pick(COMPARE_RESULTS, input.u8(), 'compare result')
  const target = pick(COMPARE_TARGETS, input.u8(), 'compare target')
  switch (target) {
    case 'value':
      return { range, result, target, operand: input.bytes() }
    case 'lease':
      return { range, result, target, operand: leaseId(input.u64()) }
    default:
      return { range, result, target, operand: input.signed() }
  }
}

function pick<Item>(table: readonly Item[], number: number, what: string): Item {
  const item = table[number]
  if (item === undefined) throw new MalformedError(`${what} ${number} is not known`)
  return item
}
