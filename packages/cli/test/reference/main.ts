import { writeFileSync } from 'node:fs'
import { referencePages } from './pages.js'

/** A part of `npm run docs`. */
for (const { path, text } of await referencePages()) writeFileSync(path, text)
