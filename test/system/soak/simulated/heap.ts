/**
 * Measures the data on the heap using a snapshot. `process.memoryUsage()` would hide a small leak, because V8 keeps
 * compiling for days and accumulates more and more metadata about the code.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeHeapSnapshot } from 'node:v8'

/**
 * A V8 heap snapshot. `nodes` is a flat list of every object's fields, and `edges` lists their references' fields in
 * the same order.
 */
interface Snapshot {
  readonly snapshot: { readonly meta: Layout }
  readonly nodes: readonly number[]
  readonly edges: readonly number[]
  readonly strings: readonly string[]
}

interface Layout {
  readonly node_fields: readonly string[]
  readonly node_types: readonly [readonly string[]]
  readonly edge_fields: readonly string[]
  readonly edge_types: readonly [readonly string[]]
}

interface HeapObject {
  readonly type: string
  readonly name: string
  readonly bytes: number
  /** The indices of the objects that this one keeps alive. */
  readonly references: readonly number[]
}

const takeSnapshot = (): Snapshot => {
  const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-soak-'))
  try {
    return JSON.parse(readFileSync(writeHeapSnapshot(join(folder, 'heap.json')), 'utf8')) as Snapshot
  } finally {
    rmSync(folder, { recursive: true })
  }
}

const objectsOf = ({ snapshot: { meta }, nodes, edges, strings }: Snapshot): HeapObject[] => {
  const nodeField = (node: number, field: string): number =>
    nodes[node * meta.node_fields.length + meta.node_fields.indexOf(field)]!
  const edgeField = (edge: number, field: string): number =>
    edges[edge * meta.edge_fields.length + meta.edge_fields.indexOf(field)]!
  const objects: HeapObject[] = []
  let edge = 0
  for (let node = 0; node < nodes.length / meta.node_fields.length; node++) {
    const references: number[] = []
    for (const end = edge + nodeField(node, 'edge_count'); edge < end; edge++) {
      const isWeak = meta.edge_types[0][edgeField(edge, 'type')] === 'weak'
      if (!isWeak) references.push(edgeField(edge, 'to_node') / meta.node_fields.length)
    }
    const type = meta.node_types[0][nodeField(node, 'type')]!
    objects.push({ type, name: strings[nodeField(node, 'name')]!, bytes: nodeField(node, 'self_size'), references })
  }
  return objects
}

/** Returns whether an object is internal to V8: compiled code, a hidden class, or one of V8's lists of them. */
const belongsToV8 = ({ type, name }: HeapObject): boolean =>
  type === 'code' || type === 'object shape' || (type === 'hidden' && name.startsWith('system / Weak'))

/** The size of a used table slot. A `Map` entry takes 28 bytes and holds two references. */
const bytesPerReference = 14

/**
 * Returns an object's size, counting only the used part of a `Map` or array's backing table, which can double in size
 * without holding more. Snapshots don't show references to small integers, but V8 keeps a table at least a quarter
 * full.
 */
const usedBytesOf = ({ type, bytes, references }: HeapObject): number =>
  type === 'array' ? Math.min(bytes, Math.max(bytes / 4, bytesPerReference * references.length)) : bytes

/**
 * Returns the size of all the data that instances of a class keep alive. This includes module variables, which their
 * functions retain.
 */
export const bytesKeptBy = (className: string): number => {
  const objects = objectsOf(takeSnapshot())
  const kept = new Set(objects.filter(({ type, name }) => type === 'object' && name === className))
  if (kept.size === 0) throw new Error(`the heap has no instance of ${className}`)
  let bytes = 0
  for (const object of kept) {
    bytes += usedBytesOf(object)
    for (const index of object.references) if (!belongsToV8(objects[index]!)) kept.add(objects[index]!)
  }
  return bytes
}
