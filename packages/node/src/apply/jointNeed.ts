import { toKeyString, type StoreAnswer, type StoreNeed, type StoreScan } from '@kvorum/model'

/** What a batch of entries needs, as one fetch. Entries that scan the same range share its page. */
export interface JointNeed {
  readonly need: StoreNeed
  /** The answer to each of the needs. */
  readonly share: (answer: StoreAnswer) => StoreAnswer[]
}

export function joinNeeds(needs: readonly StoreNeed[]): JointNeed {
  const gets: Uint8Array[] = []
  const scans: StoreScan[] = []
  const byName = new Map<string, number>()
  const positions: number[] = []
  for (const need of needs) {
    for (const key of need.gets) gets.push(key)
    for (const scan of need.scans) {
      const name = nameOf(scan)
      if (!byName.has(name)) byName.set(name, scans.push(scan) - 1)
      positions.push(byName.get(name)!)
    }
  }
  return {
    need: { gets, scans },
    share: ({ values, pages }) => split(needs, { values, pages: positions.map(at => pages[at]!) }),
  }
}

const nameOf = ({ gte, lt, reverse, values, rowsMax }: StoreScan): string =>
  `${reverse} ${values} ${rowsMax} ${gte.length} ${toKeyString(gte)}${toKeyString(lt)}`

function split(needs: readonly StoreNeed[], { values, pages }: StoreAnswer): StoreAnswer[] {
  let value = 0
  let page = 0
  return needs.map(({ gets, scans }) => ({
    values: values.slice(value, (value += gets.length)),
    pages: pages.slice(page, (page += scans.length)),
  }))
}
