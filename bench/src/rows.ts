import {
  randomLists,
  randomPuts,
  randomReads,
  randomSerializableReads,
  randomSwaps,
  type KeySpace,
  type Requests,
} from './requests.js'

/**
 * One load: `put:64` is a closed loop with 64 in flight, `read@2000` an open loop of 2000 a second; both go to all nodes, or
 * with `@leader` behind them to the leader only.
 */
export interface Row {
  readonly name: string
  readonly request: keyof typeof REQUESTS
  readonly loop: 'closed' | 'open'
  /** In flight, or per second. */
  readonly amount: number
  readonly place: 'all' | 'leader'
}

const REQUESTS = {
  put: { title: 'put', make: randomPuts },
  read: { title: 'read', make: randomReads },
  serializable: { title: 'serializable read', make: randomSerializableReads },
  swap: { title: 'compare-and-swap', make: randomSwaps },
  list10: { title: 'list of 10', make: randomLists(10) },
  list100: { title: 'list of 100', make: randomLists(100) },
  page: { title: 'first 10 of 1000', make: randomLists(1_000, 10) },
} as const satisfies Record<string, { title: string; make: (space: KeySpace, seed: number) => Requests }>

export function parseRow(name: string): Row {
  const [, request, sign, amount, leader] = /^(\w+)([:@])([1-9]\d*)(@leader)?$/.exec(name) ?? []
  if (request === undefined || !Object.hasOwn(REQUESTS, request))
    throw new Error(
      `--rows: '${name}' is not a load; write for example put:64, read@2000, serializable:256 or put:256@leader`,
    )
  return {
    name,
    request: request as Row['request'],
    loop: sign === ':' ? 'closed' : 'open',
    amount: Number(amount),
    place: leader === undefined ? 'all' : 'leader',
  }
}

export function rowTitle({ request, loop, amount, place }: Row): string {
  const load = `${REQUESTS[request].title}, ${amount} ${loop === 'closed' ? 'in flight' : 'a second'}`
  return place === 'all' ? load : `${load} at the leader`
}

export const requestsOf = (row: Row, space: KeySpace, seed: number): Requests =>
  REQUESTS[row.request].make(space, seed)
