/** Names of more letters may differ in more of them, up to this. */
const MISTAKES_MAX = 4

/** The name that was most likely meant; null: none is near. */
export function nearest(written: string, names: readonly string[]): string | null {
  const mistakes = Math.min(MISTAKES_MAX, Math.max(1, Math.floor(written.length / 3)))
  const lower = written.toLowerCase()
  let best: string | null = null
  let least = mistakes + 1
  for (const name of names) {
    const distance = editDistance(lower, name.toLowerCase())
    if (distance < least) [best, least] = [name, distance]
  }
  return best
}

/** How many letters have to be added, left out, exchanged, or swapped with their neighbour. */
function editDistance(a: string, b: string): number {
  let before: number[] = []
  let above = Array.from({ length: b.length + 1 }, (_, at) => at)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1] ? 0 : 1
      row[j] = Math.min(above[j]! + 1, row[j - 1]! + 1, above[j - 1]! + same)
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        row[j] = Math.min(row[j]!, before[j - 2]! + 1)
    }
    ;[before, above] = [above, row]
  }
  return above[b.length]!
}

/** " Did you mean X?", or nothing. `shown` puts the name as its author would write it. */
export function suggestion(
  written: string,
  names: readonly string[],
  shown: (name: string) => string = name => name,
): string {
  const name = nearest(written, names)
  return name === null ? '' : ` Did you mean ${shown(name)}?`
}

/** Says which of the options `given` to `owner` is not among `names`; null: they all are. Undefined values do not count. */
export function unknownOption(owner: string, given: object, names: readonly string[]): string | null {
  if (typeof given !== 'object' || given === null)
    return `the options of ${owner} must be an object; valid names are ${names.join(', ')}.`
  const [name] =
    Object.entries(given).find(([each, value]) => value !== undefined && !names.includes(each)) ?? []
  if (name === undefined) return null
  return `the options of ${owner} cannot have "${name}"; valid names are ${names.join(', ')}.${suggestion(name, names)}`
}
