/** One value in DER: what it is, and where in the bytes it stands. */
export interface Element {
  readonly tag: number
  /** Of its tag. */
  readonly start: number
  /** Of what is in it. */
  readonly content: number
  readonly end: number
}

export const TAG = { integer: 0x02, utcTime: 0x17, time: 0x18, sequence: 0x30, version: 0xa0 } as const

/** The value at `at`, which must end at `end` or before. Throws where there is none. */
export function elementAt(bytes: Uint8Array, at: number, end: number): Element {
  let content = at + 2
  let length = bytes[at + 1] ?? NaN
  if (length >= 0x80) {
    const lengthBytes = length & 0x7f
    if (lengthBytes === 0 || lengthBytes > 4) throw new Error('invalid DER length')
    length = 0
    for (const last = content + lengthBytes; content < last; content++)
      length = length * 256 + (bytes[content] ?? NaN)
  }
  if (!(content + length <= end)) throw new Error('truncated DER value')
  return { tag: bytes[at]!, start: at, content, end: content + length }
}

/** What is in a value, one after the other. */
export function* within(bytes: Uint8Array, { content, end }: Element): Generator<Element, void, undefined> {
  for (let at = content; at < end;) {
    const element = elementAt(bytes, at, end)
    yield element
    at = element.end
  }
}
