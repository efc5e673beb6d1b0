/**
 * What a release can read: its level. It grows with every release that adds a kind of command, row, snapshot or
 * message, or changes the format of one. Members tell each other theirs; one that says nothing has level 1.
 *
 * | level | what it added                                                                                             |
 * | ----- | --------------------------------------------------------------------------------------------------------- |
 * | 1     | everything that was there before levels were said                                                         |
 * | 2     | members say their level, and the meta group's log says which one all may use; messages are passed on      |
 * | 3     | more than one learner at a time                                                                            |
 * | 4     | the home of a session lends it to the shards that it writes to                                             |
 * | 5     | members say when they are slow, and ask each other about themselves                                        |
 * | 6     | data on disk may be encrypted; the zones of members                                                       |
 * | 7     | shards are merged                                                                                         |
 * | 8     | the estimated size of a shard that was split is corrected                                                 |
 * | 9     | transactions share the locks of keys that they only read                                                  |
 * | 10    | shards borrow leases from their home                                                                      |
 * | 11    | a shard tells the members that watch it from elsewhere which revisions it wrote                           |
 * | 12    | a follower's request can stand in for a round of heartbeats that proves the leadership                    |
 *
 * A message that only one peer reads may be of any level that this peer has said (`Peer.level`). Whatever is kept, or
 * goes on to others, has to wait until all members know it (node/src/members/levels.ts). So every kind has its level beside its
 * number, and what changes inside a kind is a new kind, a new flag or a new format.
 */
export type Level = number

export const FIRST_LEVEL: Level = 1
/** Of this release. */
export const LEVEL: Level = 12
/** Of a release that there is not yet; in tests, members that have it stand for one. */
export const NEXT_LEVEL: Level = LEVEL + 1

/** Versions of etcd that older releases say they are, and what all of these know: a cluster can go back to them. */
export const LEVEL_OF_VERSION: Readonly<Record<string, Level>> = { '3.5.0': 1 }

/** The number of each kind in bytes, and the least level that knows it. A kind without a level does not compile. */
export interface KindTable {
  readonly numbers: Readonly<Record<string, number>>
  readonly levels: Readonly<Record<string, Level>>
}

export const kindTable = <Kind extends string>(
  numbers: Readonly<Record<Kind, number>>,
  levels: Readonly<Record<Kind, Level>>,
): KindTable => ({ numbers, levels })

/** The least level that knows a kind, by its number; null: no level up to this release's does. */
export function levelFinder({ numbers, levels }: KindTable): (number: number) => Level | null {
  const found = new Map(Object.entries(numbers).map(([kind, number]) => [number, levels[kind]!]))
  return number => found.get(number) ?? null
}
