import { renameSync } from 'node:fs'
import { writeHeapSnapshot } from 'node:v8'

/** The `kvorum` command, which writes its heap to HEAP_FILE on SIGUSR2. A snapshot of the bundled one would take a minute. */
const file = process.env['HEAP_FILE']!
process.on('SIGUSR2', () => renameSync(writeHeapSnapshot(`${file}.part`), file))
await import('#src/main.js')
