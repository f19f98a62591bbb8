// Attributes everything in a V8 heap snapshot to the field that retains it. A comparison of two censuses therefore finds
// and names a leak in any class, without a list of the classes to watch.
import { readFileSync } from 'node:fs'

/** Compiled code and V8's bookkeeping, which grow as it optimizes. */
const INTERNAL_TYPES = new Set(['code', 'object shape'])
const VALUE_TYPES = new Set(['object', 'closure', 'string', 'concatenated string', 'sliced string'])
/** Generic containers. Their contents are attributed to the field that holds the container. */
const CONTAINER =
  /^(?:Object|Array|Map|Set|Promise|MultiMap|GroupTable|RingQueue|\w*Cache)$|^system|^\{|Iterator$/
const SLOT_BYTES = 8
const PATH_LENGTH = 4

export interface Holding {
  /** Objects, functions and strings. */
  values: number
  /** The capacity of arrays, maps and sets, which also reveals those that hold only numbers. */
  slots: number
  /** The strings that match the pattern given to `takeCensus`. */
  readonly matches: string[]
  /** The end of a path from the garbage collector's roots to the last match, or else to the field. */
  path: string
}

export interface Census {
  /** By `Class.field`. */
  readonly holdings: ReadonlyMap<string, Holding>
  /** The field of each object, by the ID that V8 keeps for it across the snapshots of a process. */
  readonly fieldsById: ReadonlyMap<number, string>
  /** The IDs of the other objects, such as the exports of modules, whose shortest path leads through no field. */
  readonly uncounted: ReadonlySet<number>
}

interface Snapshot {
  snapshot: {
    meta: {
      node_fields: string[]
      node_types: [string[]]
      edge_types: [string[]]
    }
  }
  nodes: number[]
  /** Triples of type, name and target. */
  edges: number[]
  strings: string[]
}

/** The nodes that are strongly reachable, with a shortest path to each. */
class HeapGraph {
  /** In breadth-first order, so a parent precedes its children. */
  readonly reachable: number[] = [0]
  readonly parents: Int32Array
  /** By node: the result of `fieldOf`. */
  readonly holdingFields: (string | null)[]
  private readonly parentEdges: Int32Array
  private readonly heap: Snapshot
  private readonly fields: string[]

  constructor(heap: Snapshot, ignored: ReadonlySet<string>) {
    this.heap = heap
    this.fields = heap.snapshot.meta.node_fields
    const count = heap.nodes.length / this.fields.length
    this.parents = new Int32Array(count).fill(-1, 1)
    this.holdingFields = new Array<string | null>(count).fill(null)
    this.parentEdges = new Int32Array(count)
    const firstEdges = new Int32Array(count + 1)
    for (let node = 0; node < count; node++) {
      firstEdges[node + 1] = firstEdges[node]! + 3 * this.read(node, 'edge_count')
    }
    for (const node of this.reachable) {
      for (let edge = firstEdges[node]!; edge < firstEdges[node + 1]!; edge += 3) {
        const child = heap.edges[edge + 2]! / this.fields.length
        if (this.parents[child] !== -1 || this.edgeType(edge) === 'weak') continue
        if (INTERNAL_TYPES.has(this.typeOf(child))) continue
        // V8's string table refers to every string that was used as a key.
        if (this.typeOf(node) === 'synthetic' && this.typeOf(child) === 'string') continue
        this.parents[child] = node
        this.parentEdges[child] = edge
        const field = fieldOf(this, child)
        this.holdingFields[child] = field
        if (field === null || !ignored.has(field)) this.reachable.push(child)
      }
    }
  }

  read(node: number, field: string): number {
    return this.heap.nodes[node * this.fields.length + this.fields.indexOf(field)]!
  }

  typeOf(node: number): string {
    return this.heap.snapshot.meta.node_types[0][this.read(node, 'type')]!
  }

  nameOf(node: number): string {
    return this.heap.strings[this.read(node, 'name')]!
  }

  /** Returns the name under which the parent holds the node, if the reference is of this type. */
  referenceTo(node: number, type: 'property' | 'context' | 'internal'): string | null {
    const edge = this.parentEdges[node]!
    return this.edgeType(edge) === type ? this.heap.strings[this.heap.edges[edge + 1]!]! : null
  }

  private edgeType(edge: number): string {
    return this.heap.snapshot.meta.edge_types[0][this.heap.edges[edge]!]!
  }
}

/**
 * Omits what only the `ignored` fields retain. An object that existed at an `earlier` census stays with the same field,
 * or stays uncounted: the shortest path to a shared object depends on what the process is doing during the snapshot.
 */
export function takeCensus(
  file: string,
  pattern: RegExp,
  ignored: readonly string[],
  earlier?: Census,
): Census {
  const graph = new HeapGraph(JSON.parse(readFileSync(file, 'utf8')) as Snapshot, new Set(ignored))
  const holdings = new Map<string, Holding>()
  const fieldsById = new Map<number, string>()
  const uncounted = new Set(Array.from(graph.parents, (_, node) => graph.read(node, 'id')))
  for (const node of graph.reachable) {
    const type = graph.typeOf(node)
    const id = graph.read(node, 'id')
    const field =
      earlier?.fieldsById.get(id) ??
      graph.holdingFields[node] ??
      fieldsById.get(graph.read(graph.parents[node]!, 'id'))
    if (field === undefined) continue
    fieldsById.set(id, field)
    if (earlier?.uncounted.has(id) === true) continue
    uncounted.delete(id)
    if (!holdings.has(field)) {
      holdings.set(field, { values: 0, slots: 0, matches: [], path: pathTo(graph, node) })
    }
    const holder = holdings.get(field)!
    const name = graph.nameOf(node)
    const internal = graph.referenceTo(node, 'internal')
    if (VALUE_TYPES.has(type)) holder.values++
    if (type === 'string' && pattern.test(name)) {
      holder.matches.push(name)
      holder.path = pathTo(graph, node)
    }
    if (internal === 'table' || internal === 'elements') {
      holder.slots += graph.read(node, 'self_size') / SLOT_BYTES
    }
  }
  return { holdings, fieldsById, uncounted }
}

/** Returns the instance field or closure variable that refers to a node, or null if the node is inside a container. */
function fieldOf(graph: HeapGraph, node: number): string | null {
  const variable = graph.referenceTo(node, 'context')
  if (variable !== null) return `(variable).${variable}`
  const property = graph.referenceTo(node, 'property')
  const parent = graph.parents[node]!
  if (property === null || graph.typeOf(parent) !== 'object') return null
  const className = graph.nameOf(parent)
  return CONTAINER.test(className) ? null : `${className}.${property}`
}

function pathTo(graph: HeapGraph, last: number): string {
  const fields: string[] = []
  for (let node = last; node !== 0 && fields.length < PATH_LENGTH; node = graph.parents[node]!) {
    const field = graph.holdingFields[node] ?? null
    if (field !== null) fields.unshift(field)
  }
  return fields.join(' > ')
}

/** Describes each field that has gained more than the tolerated number of values, slots or matching strings. */
export function growth(
  before: Census,
  after: Census,
  max: { values: number; slots: number; matches: number },
): string[] {
  const found: string[] = []
  for (const [field, { matches, path, ...now }] of after.holdings) {
    const values = now.values - (before.holdings.get(field)?.values ?? 0)
    const slots = now.slots - (before.holdings.get(field)?.slots ?? 0)
    if (values <= max.values && slots <= max.slots && matches.length <= max.matches) continue
    const names =
      matches.length === 0
        ? ''
        : `, ${matches.length} names such as ${JSON.stringify(matches.at(-1)!.slice(0, 60))}`
    found.push(`${field}: ${values} more values, ${slots} more slots${names} (${path})`)
  }
  return found
}
