import { copyFileSync, mkdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { build, type BuildOptions } from 'esbuild'
import { replaceFile } from './replaceFile.js'

const FILE = 'console.html.gz'

/** The browsers of the last two years: `light-dark()` in the styles needs them. */
const BROWSERS = ['chrome123', 'firefox121', 'safari17.5']

/**
 * Makes the console one zipped page, with its script and styles in it, and puts it where the server looks: beside itself,
 * here in the package and there in the room. Returns the files that went into it, relative to the root.
 */
export async function bundleConsole(root: string, out: string): Promise<readonly string[]> {
  const room = join(root, 'packages/console')
  const options = {
    absWorkingDir: root,
    bundle: true,
    minify: true,
    target: BROWSERS,
    write: false,
    metafile: true,
    legalComments: 'none',
    logLevel: 'warning',
  } as const satisfies BuildOptions
  const script = await build({ ...options, entryPoints: [join(room, 'dist/main.js')], format: 'esm' })
  const style = await build({ ...options, entryPoints: [join(room, 'src/style.css')] })
  const html = readFileSync(join(room, 'src/page.html'), 'utf8')
    .replaceAll(/^\s+/gm, '')
    .replace('<style></style>', () => `<style>${style.outputFiles[0]!.text.trim()}</style>`)
    .replace('<script type="module"></script>', () => {
      return `<script type="module">${script.outputFiles[0]!.text.trim()}</script>`
    })
  mkdirSync(out, { recursive: true })
  const page = join(out, FILE)
  replaceFile(page, gzipSync(html, { level: 9 }))
  const inRoom = join(root, 'packages/server/dist/http/console', FILE)
  mkdirSync(dirname(inRoom), { recursive: true })
  copyFileSync(page, inRoom)
  return Object.keys(script.metafile.inputs)
}
