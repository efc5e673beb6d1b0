import type { ServerProcess } from './serverProcess.js'

/** What a restore has to be told of a server that was not started yet. */
export function restoreSettings({ plan }: ServerProcess): string[] {
  const value = (name: string): string =>
    plan.flags.find(flag => flag.startsWith(`--${name}=`))!.slice(name.length + 3)
  const taken = ['name', 'data-dir', 'initial-cluster', 'initial-cluster-token']
  const flags = taken.map(name => `--${name}=${value(name)}`)
  return [...flags, `--initial-advertise-peer-urls=${value('listen-peer-urls')}`]
}
