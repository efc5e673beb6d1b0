import { readFileSync } from 'node:fs'

/** How many objects a heap holds, by the last few property names on the shortest path to them. */
export type Census = ReadonlyMap<string, number>

/** V8's format: nodes and edges are flat tables, and each node's edges follow those of the node before it. */
interface Snapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: string[]
      readonly node_types: [string[]]
      readonly edge_fields: string[]
      readonly edge_types: [string[]]
    }
  }
  readonly nodes: number[]
  readonly edges: number[]
  readonly strings: string[]
}

interface Reference {
  readonly to: number
  /** Null for an element of a collection, and for V8's own fields. */
  readonly name: string | null
}

const NAMES_MAX = 5
/** These grow while V8 optimises. */
const COMPILED: ReadonlySet<string> = new Set(['code', 'object shape'])

export function readCensus(file: string): Census {
  const heap = new Heap(JSON.parse(readFileSync(file, 'utf8')) as Snapshot)
  const census = new Map<string, number>()
  // Breadth first: a map's iterator also visits what is added meanwhile.
  const paths = new Map<number, readonly string[]>([[0, []]])
  for (const [node, path] of paths) {
    const holder = path.join('.')
    if (holder !== '') census.set(holder, (census.get(holder) ?? 0) + 1)
    for (const { to, name } of heap.references(node))
      if (!paths.has(to) && !COMPILED.has(heap.type(to))) paths.set(to, extend(path, name))
  }
  return census
}

/** All links of a chain get the same path. */
function extend(path: readonly string[], name: string | null): readonly string[] {
  if (name === null) return path
  const at = path.indexOf(name)
  return at < 0 ? [...path, name].slice(-NAMES_MAX) : path.slice(0, at + 1)
}

class Heap {
  readonly #snapshot: Snapshot
  readonly #firstEdges = [0]

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot
    const count = snapshot.nodes.length / snapshot.snapshot.meta.node_fields.length
    for (let node = 0; node < count; node++)
      this.#firstEdges.push(this.#firstEdges[node]! + this.#field(node, 'edge_count'))
  }

  type(node: number): string {
    return this.#snapshot.snapshot.meta.node_types[0][this.#field(node, 'type')]!
  }

  *references(node: number): Generator<Reference> {
    const { edges, strings, snapshot } = this.#snapshot
    const { edge_fields, edge_types, node_fields } = snapshot.meta
    for (let edge = this.#firstEdges[node]!; edge < this.#firstEdges[node + 1]!; edge++) {
      const at = edge * edge_fields.length
      const type = edge_types[0][edges[at]!]
      const name = type === 'property' || type === 'context' ? strings[edges[at + 1]!]! : null
      if (type !== 'weak')
        yield { to: edges[at + 2]! / node_fields.length, name: name?.replace(/\d+/g, 'N') ?? null }
    }
  }

  #field(node: number, name: string): number {
    const fields = this.#snapshot.snapshot.meta.node_fields
    return this.#snapshot.nodes[node * fields.length + fields.indexOf(name)]!
  }
}
