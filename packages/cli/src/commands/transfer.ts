import { KvorumError } from '@kvorum/client'
import { toKeyString } from '@kvorum/model'
import type { Init, pb } from '@kvorum/protocol'
import { defineClientCommand, type Command } from '../command.js'
import type { Connection } from '../connection.js'
import { BAD_INPUT, DONE } from '../exitStatus.js'
import { Explained } from '../explained.js'
import { quote } from '../format/quote.js'
import type { GlobalValues } from '../globals.js'
import { inParts } from '../inParts.js'
import type { Io } from '../io.js'
import { keyRange, RANGE_FLAGS, type RequestedRange } from '../keyRange.js'
import { pairLine, parsePairLine, type Pair, type ReadPair } from '../lines/pairLine.js'
import { startProgress, type Done } from '../progress.js'
import { withConnection } from '../session.js'
import { pagesOf } from '../pages.js'
import { accepted } from '../parsed.js'
import { writeTogether } from '../writeTogether.js'

const ZERO = Uint8Array.of(0)
const TELL_MS = 5_000

const exporting = defineClientCommand<typeof RANGE_FLAGS, RequestedRange>({
  name: 'export',
  usage: '[key] [range-end] [flags]',
  summary: 'Prints keys and values as lines of JSON, as of one revision. Without a key, prints all.',
  details:
    'A line is {"key":"...","value":"..."}; bytes that are not UTF-8 are written as {"base64":"..."}. Leases, users and history\n' +
    'are not included: use kvorum snapshot save for a backup.',
  flags: RANGE_FLAGS,
  rest: { least: 0, most: 2, areBytes: true },
  formats: ['simple'],
  prepare: args => (args.rest.length > 0 ? keyRange(args) : accepted({ key: ZERO, range_end: ZERO })),
  run: (io, globals, range) =>
    telling(io, globals, { beside: true }, async (connection, tell) => {
      let [count, total, leased] = [0, 0, 0]
      let firstLeased: Uint8Array | undefined
      try {
        for await (const page of pagesOf(connection, range)) {
          await printPairs(io, page.kvs)
          count += page.kvs.length
          total ||= page.count
          const expiring = page.kvs.filter(({ lease }) => lease !== 0n)
          leased += expiring.length
          firstLeased ??= expiring[0]?.key
          tell({ amount: count, share: count / Math.max(total, 1) })
        }
      } catch (error) {
        throw count === 0 ? error : incomplete(error, count, total)
      }
      tell(null)
      io.say(`Exported ${keysText(count)}.`)
      if (firstLeased !== undefined) io.say(leaseWarning(leased, firstLeased))
    }),
})

const keysText = (count: number): string => `${count} ${count === 1 ? 'key' : 'keys'}`

const leaseWarning = (count: number, first: Uint8Array): string =>
  `Warning: leases are not exported, so ${keysText(count)} will no longer expire after an import. The first is ${quote(first)}.`

function incomplete(error: unknown, count: number, total: number): Explained {
  const isCompacted = error instanceof KvorumError && error.code === 'ERR_KV_COMPACTED'
  const advice = isCompacted ? ' Its revision was compacted while it ran: run it again.' : ''
  return new Explained(error, `The export is incomplete: it has ${count} of ${total} keys.${advice}`)
}

const PRINT_CHARACTERS = 64 * 1024

/** Waits for a slow reader: what it has not taken yet stays in memory. */
async function printPairs(io: Io, kvs: readonly pb.KeyValue[]): Promise<void> {
  for (let at = 0; at < kvs.length;) {
    let text = ''
    while (at < kvs.length && text.length < PRINT_CHARACTERS) text += `${pairLine(kvs[at++]!)}\n`
    io.write(text)
    await io.drained?.()
  }
}

const TXN_KEYS = 100
const TXN_BYTES = 512 * 1024

const importing = defineClientCommand<Record<never, never>, null>({
  name: 'import',
  usage: '< <file> [flags]',
  summary: 'Reads the output of kvorum export from standard input, and writes the keys.',
  details:
    'Existing keys are overwritten, other keys stay. If the import was interrupted, run it again: writing a key twice does\n' +
    'no harm.',
  flags: {},
  rest: { least: 0, most: 0 },
  formats: ['simple'],
  prepare: () => accepted(null),
  run: (io, globals) =>
    telling(io, globals, { beside: false }, async (connection, tell) => {
      const writer = new Writer(connection)
      const size = io.inputBytes()
      let [number, read] = [0, 0]
      let warning: string | undefined
      for await (const line of io.readLines()) {
        number++
        if (size !== null) read += Buffer.byteLength(line) + 1
        const text = line.replace(/^\ufeff/, '')
        if (text.trim() === '') continue
        const pair = parsePairLine(text)
        if (!pair.ok) {
          await writer.flush()
          tell(null)
          io.say(`Error: line ${number} ${pair.reason}. The lines before it have been imported.`)
          return BAD_INPUT
        }
        warning ??= fieldWarning(pair.value, number)
        await writer.put(pair.value, number)
        tell({ amount: writer.written, share: size === null ? undefined : read / Math.max(size, 1) })
      }
      await writer.flush()
      tell(null)
      io.say(`Imported ${keysText(writer.written)}.`)
      if (warning !== undefined) io.say(warning)
      return DONE
    }),
})

/** A field such as "ttl" or "lease" looks as if it had an effect. */
const fieldWarning = ({ otherField }: ReadPair, line: number): string | undefined =>
  otherField === undefined
    ? undefined
    : `Warning: only "key" and "value" are imported. Other fields were ignored, such as ${quote(Buffer.from(otherField))} in line ${line}.`

interface Put {
  readonly line: number
  readonly operation: Init<pb.RequestOp>
}

function placeOf(puts: readonly Put[]): string {
  const [first, last] = [puts[0]!.line, puts.at(-1)!.line]
  return first === last ? `line ${first}` : `lines ${first} to ${last}, which are written together`
}

/** Gathers puts into transactions: a few hundred kilobytes, and each key once. */
class Writer {
  written = 0
  readonly #connection: Connection
  #puts: Put[] = []
  readonly #keys = new Set<string>()
  #bytes = 0

  constructor(connection: Connection) {
    this.#connection = connection
  }

  async put({ key, value }: Pair, line: number): Promise<void> {
    const [name, size] = [toKeyString(key), key.length + value.length]
    const isFull = this.#keys.size === TXN_KEYS || this.#bytes + size > TXN_BYTES
    if (isFull || this.#keys.has(name)) await this.flush()
    this.#keys.add(name)
    this.#bytes += size
    this.#puts.push({ line, operation: { request_put: { key, value } } })
  }

  async flush(): Promise<void> {
    let tried: readonly Put[] = []
    await inParts(this.#puts, async part => {
      tried = part
      const success = part.map(({ operation }) => operation)
      await writeTogether(this.#connection, success)
      this.written += success.length
    }).catch((error: unknown) => {
      throw new Explained(
        error,
        `The import stopped at ${placeOf(tried)}. All earlier lines have been imported.`,
        'The write may have been applied, or may still be. It is safe to run the import again.',
      )
    })
    this.#puts = []
    this.#keys.clear()
    this.#bytes = 0
  }
}

/** Also when it fails, nothing of the progress is left on the line. */
const telling = (
  io: Io,
  globals: GlobalValues,
  { beside }: { readonly beside: boolean },
  work: (connection: Connection, tell: Tell) => Promise<number | void>,
): Promise<number> =>
  withConnection(io, globals, async connection => {
    const tell = teller(io, beside)
    try {
      return await work(connection, tell)
    } finally {
      tell(null)
    }
  })

type Tell = (done: Done | null) => void

/** Says how far it is: at a terminal all the time, else now and then. Null: it is over. */
function teller(io: Io, beside: boolean): Tell {
  const progress = startProgress(io, 'keys', { beside })
  let due = io.now() + TELL_MS
  return done => {
    if (done === null) return progress.clear()
    if (progress.isShown) return progress.tell(done)
    if (io.now() < due) return
    due = io.now() + TELL_MS
    io.say(`${done.amount} keys so far.`)
  }
}

export const transferCommands: readonly Command[] = [exporting, importing]
