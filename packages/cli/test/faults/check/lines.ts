/** Reports the first place where two lists of events or keys differ. */
export function* checkSameLines(
  who: string,
  found: readonly string[],
  expected: readonly string[],
): Generator<string> {
  for (let at = 0; at < Math.max(found.length, expected.length); at++) {
    if (found[at] === expected[at]) continue
    yield `${who} has ${found[at] ?? 'nothing'} instead of ${expected[at] ?? 'nothing'}`
    return
  }
}
