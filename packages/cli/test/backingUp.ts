import { createHash, randomBytes } from 'node:crypto'
import { run } from '#src/run.js'
import { record } from './fakes.js'

export const FILE_BYTES = 100_000

/** Runs `kvorum backup` against a member that sends a file of FILE_BYTES each time it is asked: the changes after `since`, or everything. */
export async function backUp(
  since: number,
  revision: number,
  ...argv: string[]
): Promise<{ status: number; said: string }> {
  const data = randomBytes(FILE_BYTES - 32)
  const blob = Buffer.concat([data, createHash('sha256').update(data).digest()]).toString('base64')
  const file = [{ file: `f${revision}`, bytes: FILE_BYTES, since, revision, whole: since === 0 }, { blob }]
  const { io, err } = record({ past: [file, file] })
  const status = await run(io, ['backup', ...argv])
  return { status, said: err() }
}
