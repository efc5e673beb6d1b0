import { join } from 'node:path'
import { build, type BuildOptions, type BuildResult, type Plugin } from 'esbuild'
import { onFirstUse } from './onFirstUse.js'

/**
 * Libraries that most servers never use are files of their own. In the server's file they would be parsed at every start, and
 * their text would stay in memory.
 */

/** The code imports them only when it needs them. */
const IMPORTED_LATE = [
  '@fastify/ajv-compiler',
  '@fastify/fast-json-stringify-compiler',
  '@peculiar/x509',
  'light-my-request',
]

/** The code imports them at its top. */
const USED_LATE = ['@grpc/grpc-js', 'yaml']

const fileOf = (library: string): string => `library-${library.split('/').at(-1)}.cjs`

const importedLate: Plugin = {
  name: 'imported late',
  setup: bundler =>
    bundler.onResolve({ filter: new RegExp(`^(${IMPORTED_LATE.join('|')})$`) }, ({ path }) => ({
      path: `./${fileOf(path)}`,
      external: true,
    })),
}

export const rareLibrariesAsFiles: readonly Plugin[] = [
  importedLate,
  onFirstUse(USED_LATE.map(name => ({ name, file: fileOf(name) }))),
]

type InMemory = BuildOptions & { readonly metafile: true; readonly write: false }

/** `folder`: of the package that depends on them. */
export function bundleRareLibraries(
  folder: string,
  { outdir, ...options }: InMemory & { readonly outdir: string },
): Promise<BuildResult<InMemory>[]> {
  return Promise.all(
    [...IMPORTED_LATE, ...USED_LATE].map(library =>
      build<InMemory>({
        ...options,
        stdin: { contents: `module.exports = require('${library}')`, resolveDir: folder },
        outfile: join(outdir, fileOf(library)),
        minifyWhitespace: true,
      }),
    ),
  )
}
