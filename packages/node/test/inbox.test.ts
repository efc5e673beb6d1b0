import { ALL_KEYS, LIMITS, META_GROUP, nodeId, ok, refuse } from '@kvorum/model'
import t from 'tap'
import { Inbox } from '#src/driver/inbox.js'
import type { Input, Parcel } from '#src/state/types.js'

const peer = nodeId(7n)
const TURN = LIMITS.turnInputsMax
const CROWD = 20 * TURN

const reply = (id: number): Parcel => ({ kind: 'reply', id, result: refuse('stopped') })
const forwarded = (id: number): Parcel => ({
  kind: 'request',
  id,
  group: META_GROUP,
  request: { kind: 'barrier' },
})
const request = (id: number): Input => ({ kind: 'request', id, request: { kind: 'barrier' }, deadline: 0 })
const frame = (parcels: readonly Parcel[]): Input => ({ kind: 'parcels', from: peer, parcels })
const ids = (count: number, from = 0): number[] => Array.from({ length: count }, (_, at) => from + at)

/** Such as "reply 3", one for each input and each parcel. */
const namesOf = (inputs: readonly Input[]): string[] =>
  inputs
    .flatMap((input): readonly (Input | Parcel)[] => (input.kind === 'parcels' ? input.parcels : [input]))
    .map(each => ('id' in each ? `${each.kind} ${each.id}` : each.kind))

function turnsOf(inbox: Inbox, max: number): string[][] {
  const turns: string[][] = []
  while (inbox.length > 0) turns.push(namesOf(inbox.take(max)))
  return turns
}

function filled(inputs: readonly Input[]): Inbox {
  const inbox = new Inbox()
  for (const input of inputs) inbox.put(input)
  return inbox
}

t.test('the inbox gives its inputs in order, as many as are asked for', async t => {
  const inbox = filled([request(1), { kind: 'stored', id: 2 }, request(3)])
  t.same(turnsOf(inbox, 2), [['request 1', 'stored 2'], ['request 3']])
  t.same(inbox.take(2), [])
})

t.test('a frame of many parcels is taken in pieces, and nothing overtakes it', async t => {
  const inbox = filled([request(9), frame([1, 2, 3, 4, 5].map(reply)), request(10)])
  t.same(turnsOf(inbox, 3), [
    ['request 9', 'reply 1', 'reply 2'],
    ['reply 3', 'reply 4', 'reply 5'],
    ['request 10'],
  ])
})

const write = (id: number, bytes: number, ranges = [ALL_KEYS]): Input => ({
  kind: 'request',
  id,
  request: { kind: 'write', ranges, command: new Uint8Array(bytes) },
  deadline: 0,
})
const answer = (id: number, bytes: number): Parcel => ({
  kind: 'reply',
  id,
  result: ok({ header: { revision: 1, term: 1 }, body: new Uint8Array(bytes) }),
})
const lengthsOf = (inputs: readonly Input[]): number[] =>
  turnsOf(filled(inputs), TURN).map(turn => turn.length)

t.test('a turn takes four times as many small writes, and answers to them', async t => {
  const all = ids(5 * TURN)
  t.same(lengthsOf(all.map(id => write(id, 300))), [4 * TURN, TURN])
  t.same(lengthsOf([frame(all.map(id => answer(id, 3)))]), [4 * TURN, TURN])
  const usual = ids(5).map(() => TURN)
  t.same(lengthsOf(all.map(id => write(id, 5_000))), usual, 'large writes')
  t.same(lengthsOf(all.map(id => write(id, 300, [ALL_KEYS, ALL_KEYS]))), usual, 'writes of several ranges')
  t.same(lengthsOf([frame(all.map(id => answer(id, 300)))]), usual, 'answers with data')
})

t.test('light and heavy inputs in one frame all come out, once and in order', async t => {
  const parcels = ids(CROWD).map(id => answer(id, id % 3 === 0 ? 300 : 3))
  for (const max of [1, 3, TURN]) {
    const inbox = filled([frame(parcels), write(0, 300)])
    t.same(
      turnsOf(inbox, max)
        .flat()
        .filter(name => name !== 'request 0'),
      namesOf([frame(parcels)]),
    )
    t.notOk(inbox.isLong)
  }
})

t.test('answers and completions pass a crowd of requests, which keep their order', async t => {
  const inbox = filled([
    ...ids(CROWD).map(request),
    frame([...ids(CROWD, CROWD).map(forwarded), reply(1)]),
    { kind: 'stored', id: 2 },
    { kind: 'cancel', id: 500 },
  ])
  const turns = turnsOf(inbox, TURN)
  t.same(turns[1]!.slice(0, 2), ['reply 1', 'stored 2'])
  t.same(
    turns.flat().filter(name => name !== 'reply 1' && name !== 'stored 2'),
    [...ids(2 * CROWD).map(id => `request ${id}`), 'cancel 500'],
  )
  t.equal(turns.length, (2 * CROWD) / TURN + 1, 'all turns but the last are full')
  t.notOk(inbox.isLong)
})

t.test('requests get their turn although other inputs never end', async t => {
  const inbox = filled(ids(CROWD).map(request))
  const taken = ids(200).flatMap(() => {
    inbox.put(frame(ids(TURN).map(reply)))
    return namesOf(inbox.take(TURN))
  })
  t.equal(taken.filter(name => name.startsWith('request')).length, CROWD)
})

t.test('news that a peer has gone or restarted pass none of its requests', async t => {
  const identity = { incarnation: 1n, boot: 2, nonce: 3n } as never
  const welcome = { kind: 'welcome', identity, level: 1 } as const
  const news: Input[] = [
    { kind: 'peerDown', node: peer },
    { kind: 'peerUp', node: peer },
    frame([welcome]),
    frame([{ kind: 'relayed', from: peer, identity, message: welcome }]),
  ]
  for (const input of news) {
    const inbox = filled([frame(ids(CROWD).map(forwarded)), input])
    t.equal(turnsOf(inbox, TURN).flat().at(-1), namesOf([input])[0])
  }
})

t.test('receipts for the responses of a watch stream are added up until a turn takes them', async t => {
  const receipt = (stream: number, bytes: number): Input => ({ kind: 'watchConsumed', stream, bytes })
  const inbox = new Inbox()
  for (const id of ids(CROWD)) inbox.put(receipt(id % 2, 2))
  const first = inbox.take(1)
  for (const stream of [0, 1]) inbox.put(receipt(stream, 5))
  t.strictSame(first, [receipt(0, CROWD)])
  t.strictSame(inbox.take(TURN), [receipt(1, CROWD + 5), receipt(0, 5)])
  t.equal(inbox.length, 0)
})
