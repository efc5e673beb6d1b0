import { toByteText } from './byteText.js'

const NEWLINE = 0x0a
const RETURN = 0x0d
/** Enough for the largest request that a server can accept, with every byte escaped. */
const LINE_MIB_MAX = 128

/** Lines without their ends, as text that keeps every byte. The last one may lack its end. Throws at a line that is too long. */
export async function* linesOf(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string, void, undefined> {
  let begun: Uint8Array[] = []
  let [number, begunBytes] = [1, 0]
  for await (const chunk of chunks) {
    let from = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, from)) {
      yield lineOf([...begun, chunk.subarray(from, end)])
      begun = []
      begunBytes = 0
      number++
      from = end + 1
    }
    if (from < chunk.length) begun.push(chunk.subarray(from))
    begunBytes += chunk.length - from
    if (begunBytes > LINE_MIB_MAX * 2 ** 20)
      throw new Error(
        `line ${number} of the input is longer than ${LINE_MIB_MAX} MiB; check that this is the right file`,
      )
  }
  if (begun.length > 0) yield lineOf(begun)
}

function lineOf(parts: readonly Uint8Array[]): string {
  const bytes = Buffer.concat(parts)
  return toByteText(bytes.at(-1) === RETURN ? bytes.subarray(0, -1) : bytes)
}

export const SAVE_AS_UTF8 = 'save the file as UTF-8, which PowerShell does with Out-File -Encoding utf8'

const UTF16_MARKS = [Uint8Array.of(0xff, 0xfe), Uint8Array.of(0xfe, 0xff)].map(mark => toByteText(mark))

/** Whether the line starts with the byte order mark of UTF-16, as files that Windows PowerShell writes do. */
export const isUtf16 = (line: string): boolean => UTF16_MARKS.some(mark => line.startsWith(mark))
