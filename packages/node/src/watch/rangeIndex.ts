import { toKeyString, type KeyRange } from '@kvorum/model'

/** Greater than every key string, whose characters are bytes. */
const NO_END = '\u0100'

/** The range in key strings, which compare as the bytes do. */
export const boundsOf = ({ start, end }: KeyRange): { readonly start: string; readonly end: string } => ({
  start: toKeyString(start),
  end: end === null ? NO_END : toKeyString(end),
})

/**
 * A set of items with key ranges. It finds those that contain a key without looking at the others: an AVL tree by the start of
 * the range, in which each node knows the greatest end below it.
 */
export class RangeIndex<Item extends { readonly range: KeyRange }> implements Iterable<Item> {
  readonly #nodes = new Map<Item, TreeNode<Item>>()
  #root: Tree<Item> = null
  #added = 0

  get size(): number {
    return this.#nodes.size
  }

  [Symbol.iterator](): Iterator<Item> {
    return this.#nodes.keys()
  }

  add(item: Item): void {
    if (this.#nodes.has(item)) return
    const { start, end } = boundsOf(item.range)
    const node = { item, order: this.#added++, start, end, reach: end, height: 1, left: null, right: null }
    this.#nodes.set(item, node)
    this.#root = insert(this.#root, node)
  }

  delete(item: Item): void {
    const node = this.#nodes.get(item)
    if (node === undefined) return
    this.#nodes.delete(item)
    this.#root = remove(this.#root!, node)
  }

  /** In the order in which they were added. `key` is a key string. */
  containing(key: string): Item[] {
    const found: TreeNode<Item>[] = []
    search(this.#root, key, found)
    return found.sort((a, b) => a.order - b.order).map(({ item }) => item)
  }
}

interface TreeNode<Item> {
  readonly item: Item
  /** Tells nodes with the same start apart. */
  readonly order: number
  readonly start: string
  readonly end: string
  /** The greatest end in this subtree. */
  reach: string
  height: number
  left: Tree<Item>
  right: Tree<Item>
}

type Tree<Item> = TreeNode<Item> | null
type Side = 'left' | 'right'

function search<Item>(tree: Tree<Item>, key: string, found: TreeNode<Item>[]): void {
  if (tree === null || tree.reach <= key) return
  search(tree.left, key, found)
  if (key < tree.start) return
  if (key < tree.end) found.push(tree)
  search(tree.right, key, found)
}

function sideFor<Item>(node: TreeNode<Item>, tree: TreeNode<Item>): Side {
  const isBefore = node.start === tree.start ? node.order < tree.order : node.start < tree.start
  return isBefore ? 'left' : 'right'
}

function insert<Item>(tree: Tree<Item>, node: TreeNode<Item>): TreeNode<Item> {
  if (tree === null) return node
  const side = sideFor(node, tree)
  tree[side] = insert(tree[side], node)
  return rebalance(tree)
}

function remove<Item>(tree: TreeNode<Item>, node: TreeNode<Item>): Tree<Item> {
  if (tree === node) return withoutRoot(tree)
  const side = sideFor(node, tree)
  tree[side] = remove(tree[side]!, node)
  return rebalance(tree)
}

function withoutRoot<Item>({ left, right }: TreeNode<Item>): Tree<Item> {
  if (left === null || right === null) return left ?? right
  let next = right
  while (next.left !== null) next = next.left
  next.right = remove(right, next)
  next.left = left
  return rebalance(next)
}

const heightOf = <Item>(tree: Tree<Item>): number => tree?.height ?? 0
const opposite = (side: Side): Side => (side === 'left' ? 'right' : 'left')

function rebalance<Item>(tree: TreeNode<Item>): TreeNode<Item> {
  const lean = heightOf(tree.left) - heightOf(tree.right)
  if (Math.abs(lean) < 2) return update(tree)
  const side = lean > 0 ? 'left' : 'right'
  const child = tree[side]!
  if (heightOf(child[opposite(side)]) > heightOf(child[side])) tree[side] = lift(child, opposite(side))
  return lift(tree, side)
}

/** Rotates the child on that side to the top. */
function lift<Item>(tree: TreeNode<Item>, side: Side): TreeNode<Item> {
  const child = tree[side]!
  tree[side] = child[opposite(side)]
  child[opposite(side)] = update(tree)
  return update(child)
}

function update<Item>(tree: TreeNode<Item>): TreeNode<Item> {
  const { left, right } = tree
  tree.height = 1 + Math.max(heightOf(left), heightOf(right))
  tree.reach = tree.end
  if (left !== null && left.reach > tree.reach) tree.reach = left.reach
  if (right !== null && right.reach > tree.reach) tree.reach = right.reach
  return tree
}
