import type { Plugin } from 'esbuild'

/** A module that is a file beside the bundle. */
export interface LateModule {
  /** As the code imports it. */
  readonly name: string
  readonly file: string
}

/** The bundle loads these modules when one of their exports is first used, although the code imports them at its top. */
export const onFirstUse = (modules: readonly LateModule[]): Plugin => ({
  name: 'on first use',
  setup: bundler => {
    bundler.onResolve({ filter: /./, namespace: 'late' }, ({ path }) => ({ path, external: true }))
    for (const module of modules) {
      const filter = new RegExp(`^${module.name}$`)
      bundler.onResolve({ filter }, ({ path }) => ({ path, namespace: 'late' }))
      bundler.onLoad({ filter, namespace: 'late' }, () => ({ contents: standInFor(module) }))
    }
  },
})

/** An import copies the properties of a module but keeps its prototype, so that is where the proxy goes. */
const standInFor = ({ file }: LateModule): string => `
  let loaded
  module.exports = Object.create(new Proxy({}, { get: (_, name) => (loaded ??= require('./${file}'))[name] }))`
