import { createInterface } from 'node:readline'
import { connect, KvorumError } from '@kvorum/client'

/**
 * Writes one key after the other, each once, as a program in the cluster would. It prints the name of each that was
 * acknowledged, until its standard input ends.
 */
const PACE_MS = 20

const db = await connect({ endpoints: process.argv.slice(2) })
let isOver = false
createInterface({ input: process.stdin }).once('close', () => (isOver = true))
for (let at = 0; !isOver; at++) {
  const key = `load/${String(at).padStart(6, '0')}`
  try {
    await db.put(key, 'x')
    process.stdout.write(`${key}\n`)
  } catch (error) {
    if (!(error instanceof KvorumError)) throw error
    process.stderr.write(`${key}: ${error.message}\n`)
  }
  await new Promise(resolve => setTimeout(resolve, PACE_MS))
}
await db.close()
