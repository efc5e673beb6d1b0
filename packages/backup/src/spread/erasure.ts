import { assert } from '@kvorum/model'
import { addProduct, invert, multiply } from './galois.js'

/**
 * Reed-Solomon: to some blocks come `parity` more, and any so many blocks as there were give all the others. The factors that
 * make the parity are those of a Cauchy matrix, of which every square part can be inverted.
 */
export interface Code {
  readonly data: number
  readonly parity: number
}

export const BLOCKS_MAX = 64

type Row = readonly number[]

/** What makes a block out of the data: block `index` is the sum of the data, each times its factor. */
function rowOf({ data }: Code, index: number): Row {
  return Array.from({ length: data }, (_, at) => (index < data ? Number(at === index) : invert(index ^ at)))
}

/** The blocks that come to the data. All have the same even length. */
export function parityOf(code: Code, blocks: readonly Uint8Array[]): Uint8Array[] {
  assert(blocks.length === code.data, () => 'all of the data is there')
  return Array.from({ length: code.parity }, (_, at) => combine(blocks, rowOf(code, code.data + at)))
}

/** All blocks, the lost ones made anew; null where too few are left. */
export function withLost(code: Code, blocks: readonly (Uint8Array | null)[]): readonly Uint8Array[] | null {
  const left = blocks
    .flatMap((block, index) => (block === null ? [] : [{ block, index }]))
    .slice(0, code.data)
  if (left.length < code.data) return null
  const inverse = inverted(left.map(({ index }) => rowOf(code, index)))
  const present = left.map(({ block }) => block)
  const data = inverse.map((row, index) => blocks[index] ?? combine(present, row))
  return blocks.map((block, index) => block ?? data[index] ?? combine(data, rowOf(code, index)))
}

function combine(blocks: readonly Uint8Array[], factors: Row): Uint8Array {
  const sum = new Uint8Array(blocks[0]!.length)
  for (const [at, block] of blocks.entries()) addProduct(pairsOf(sum), pairsOf(block), factors[at]!)
  return sum
}

function pairsOf(block: Uint8Array): Uint16Array {
  const even = block.byteOffset % 2 === 0 ? block : Uint8Array.from(block)
  return new Uint16Array(even.buffer, even.byteOffset, even.length / 2)
}

/** By Gauss and Jordan, with the identity beside it. */
function inverted(rows: readonly Row[]): readonly Row[] {
  const size = rows.length
  const work = rows.map((row, at) => [...row, ...Array.from({ length: size }, (_, i) => Number(i === at))])
  for (let column = 0; column < size; column++) {
    const pivot = work.findIndex((row, at) => at >= column && row[column] !== 0)
    assert(pivot >= 0, () => 'every square part of the matrix can be inverted')
    ;[work[column], work[pivot]] = [work[pivot]!, work[column]!]
    const factor = invert(work[column]![column]!)
    const row = work[column]!.map(value => multiply(value, factor))
    work[column] = row
    for (const [at, other] of work.entries()) {
      const times = other[column]!
      if (at !== column && times !== 0) work[at] = other.map((value, i) => value ^ multiply(row[i]!, times))
    }
  }
  return work.map(row => row.slice(size))
}
