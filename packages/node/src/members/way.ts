import type { NodeId } from '@kvorum/model'

/** How this node reaches a peer, and what the peer says of its own connections; see ways.ts. */
export interface Way {
  /** This node's own connection to it is up. */
  direct: boolean
  /** How many of them there have been: tells one from the next. */
  connections: number
  /** When the newest of them came up. */
  upAt: number
  /** Who passes messages on to it; null: they go over the own connection. */
  through: Through | null
  /** Who passed on its last introduction, and passes on its answers; null: nobody does. */
  heardThrough: NodeId | null
  /** The own connection is up, but may be dead: the peer could not use the link in the other direction. */
  isDoubted: boolean
  /** To whom it passes messages on, and over which of its connections. */
  reaches: ReadonlyMap<NodeId, number>
  /** What it was told of whom this node reaches. */
  told: string
  /** When the way to it was lost last. */
  lostAt: number
  /** That it is reached through another member is said when that has lasted; Infinity: there is nothing to say. */
  noteAt: number
  /** While it is reached through another member: when it is asked over the own connection; Infinity: it has been. */
  askAt: number
}

export interface Through {
  readonly node: NodeId
  /** Of that member to the peer. */
  readonly connection: number
}

export const createWay = (): Way => ({
  direct: false,
  connections: 0,
  upAt: -Infinity,
  through: null,
  heardThrough: null,
  isDoubted: false,
  reaches: new Map(),
  told: '',
  lostAt: -Infinity,
  noteAt: Infinity,
  askAt: Infinity,
})
