import { run } from '../interop/program.js'
import { CHART } from './chart.js'

/** What the chart makes of these values, as for `--set`. */
export async function render(values: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await run('helm', [
    'template',
    'kvorum',
    CHART,
    ...values.flatMap(value => ['--set', value]),
  ])
  if (status !== 0) throw new Error(stderr)
  return stdout.replaceAll(/\n+(?=---\n)/g, '\n').trimEnd() + '\n'
}
