import type { Running } from './harness.js'

/** Until the member has counted what the quota limits. */
export async function counted({ url }: Pick<Running, 'url'>, quota: string): Promise<void> {
  let text = ''
  while (!text.includes(`kvorum_quota_used{quota="${quota}"`))
    text = await (await fetch(`${url}/metrics`)).text()
}

/** What the member says that is stored. */
export async function usedOf({ url }: Pick<Running, 'url'>, quota: string, unit: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text()
  const line = `kvorum_quota_used{quota="${quota}",unit="${unit}"} `
  return Number(
    text
      .split('\n')
      .find(each => each.startsWith(line))
      ?.slice(line.length),
  )
}
