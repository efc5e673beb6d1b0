import { mkdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import { build, type BuildOptions, type OutputFile, type Plugin } from 'esbuild'
import { onFirstUse } from './onFirstUse.js'
import { bundleRareLibraries, rareLibrariesAsFiles } from './rareLibraries.js'
import { replaceFile } from './replaceFile.js'

/** What has native code stays outside; it comes with the package that has it. */
const OUTSIDE = ['classic-level']

/** Rooms that are files of their own, because not everybody needs them. All others are in the files of those above them. */
const ROOMS = ['model', 'protocol', 'client', 'server'] as const

/**
 * It has every room that it uses in itself: a call into another file goes through two getters, and is never inlined, which
 * costs a busy server a tenth of its time.
 */
const WHOLE = 'server'

/** The global `Buffer` is a getter, which V8 calls for every use. */
const LOCAL_BUFFER = `const { Buffer } = require('node:buffer');`

/** A program may have replaced the global one. In that of Zone.js, `all` treats a Set of promises as empty, and does not wait. */
const BUILT_IN_PROMISE = `const Promise = (async () => {})().constructor;`

/** A getter, because the client does not need it, and there is no `__filename` once a program bundles it into an ES module. */
const OWN_FILE = `const ownFile = { get url() { return require('node:url').pathToFileURL(__filename).href } };`

/** What the server loads only where it is switched on: a file of its own, by the name that the code has for it. */
const ON_DEMAND = 'openTelemetry'

const onDemandAsFile: Plugin = {
  name: 'on demand as a file',
  setup: bundler =>
    bundler.onResolve({ filter: new RegExp(`/${ON_DEMAND}\\.js$`) }, ({ kind }) =>
      kind === 'dynamic-import' ? { path: `./${ON_DEMAND}.cjs`, external: true } : null,
    ),
}

const roomsAsFiles: Plugin = {
  name: 'rooms as files',
  setup: bundler =>
    bundler.onResolve({ filter: new RegExp(`^@kvorum/(${ROOMS.join('|')})$`) }, ({ path, kind }) =>
      kind === 'entry-point' ? null : { path: `./${basename(path)}.cjs`, external: true },
    ),
}

/**
 * CommonJS, which Node.js loads in less time; programs import from it all the same. Returns the files that went into it,
 * relative to the root.
 */
export async function bundle(root: string, out: string): Promise<readonly string[]> {
  const compiled = (file: string): string => join(root, 'packages', file)
  const common = {
    absWorkingDir: root,
    outdir: out,
    outExtension: { '.js': '.cjs' },
    bundle: true,
    format: 'cjs',
    platform: 'node',
    target: 'node20.19',
    // In place of `import()`, for which Node.js would start another loader.
    supported: { 'dynamic-import': false },
    external: OUTSIDE,
    // If webpack finds a library's AMD wrapper in a file, it takes that library's exports for those of the whole file.
    define: { 'import.meta.url': 'ownFile.url', define: 'undefined' },
    banner: { js: OWN_FILE + BUILT_IN_PROMISE },
    metafile: true,
    write: false,
    legalComments: 'none',
    logLevel: 'warning',
  } as const satisfies BuildOptions
  const entriesOf = (rooms: readonly string[]): Record<string, string> =>
    Object.fromEntries(rooms.map(room => [room, compiled(`${room}/dist/index.js`)]))
  const parts = await build({
    ...common,
    entryPoints: {
      ...entriesOf(ROOMS.filter(room => room !== WHOLE)),
      embed: compiled('embed/dist/index.js'),
    },
    plugins: [roomsAsFiles],
  })
  const main = await build({
    ...common,
    entryPoints: { main: compiled('cli/dist/main.js') },
    // `kvorum server` has no use for the client.
    plugins: [onFirstUse([{ name: '@kvorum/client', file: 'client.cjs' }]), roomsAsFiles],
  })
  const testing = await build({
    ...common,
    entryPoints: { testing: compiled('testing/dist/index.js') },
    plugins: [roomsAsFiles],
    // It has a node of its own in it. Names stay, for those who look for a failure.
    minifyWhitespace: true,
    minifySyntax: true,
  })
  const whole = await build({
    ...common,
    entryPoints: entriesOf([WHOLE]),
    banner: { js: common.banner.js + LOCAL_BUFFER },
    plugins: [onDemandAsFile, ...rareLibrariesAsFiles],
  })
  const onDemand = await build({
    ...common,
    entryPoints: { [ON_DEMAND]: compiled(`server/dist/tracing/${ON_DEMAND}.js`) },
    // A third of the size: few use it, and all download it.
    minify: true,
    mainFields: ['module', 'main'],
  })
  const builds = [
    parts,
    main,
    testing,
    whole,
    onDemand,
    ...(await bundleRareLibraries(compiled(WHOLE), common)),
  ]
  const outputFiles = builds.flatMap(built => built.outputFiles)
  const workers = await Promise.all(
    workersIn(outputFiles).map(name =>
      bundleWorker(compiled(WORKERS[name] ?? unknownWorker(name)), join(out, name)),
    ),
  )
  mkdirSync(out, { recursive: true })
  for (const { path, contents } of [...workers, ...outputFiles]) replaceFile(path, contents)
  return [...new Set(builds.flatMap(({ metafile }) => Object.keys(metafile.inputs)))]
}

/** Threads begin with a file of their own, which the code names beside itself. */
const WORKERS: Readonly<Record<string, string>> = {
  'bcryptWorker.js': 'server/dist/auth/bcryptWorker.js',
  'connectionWorker.js': 'server/dist/connectionThread/connectionWorker.js',
}

const workersIn = (files: readonly OutputFile[]): string[] =>
  files.flatMap(({ text }) =>
    [...text.matchAll(/new URL\("\.\/([\w.]+\.js)", ownFile\.url\)/g)].map(([, name]) => name!),
  )

function unknownWorker(name: string): never {
  throw new Error(`${name} is named by the code, and nobody knows which file that is`)
}

async function bundleWorker(entry: string, outfile: string): Promise<OutputFile> {
  const { outputFiles } = await build({
    entryPoints: [entry],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    target: 'node20.19',
    write: false,
    legalComments: 'none',
  })
  return outputFiles[0]!
}
