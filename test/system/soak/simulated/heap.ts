/**
 * Measures the data on the heap by a snapshot. The figure of `process.memoryUsage()` would hide a small leak, because V8 goes on
 * compiling for days, and keeps more and more data about its code.
 */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { writeHeapSnapshot } from 'node:v8'

/** The fields of all objects follow each other in `nodes`, and those of their references in `edges`, in the same order. */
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

/** Compiled code, hidden classes and V8's lists of those. */
const belongsToV8 = ({ type, name }: HeapObject): boolean =>
  type === 'code' || type === 'object shape' || (type === 'hidden' && name.startsWith('system / Weak'))

/** An entry of a `Map` takes 28 bytes, and has two references. */
const bytesPerReference = 14

/**
 * The table behind a `Map` or an array can double although it holds no more than before, so only its used part counts. A snapshot
 * shows no reference to a small integer, but V8 keeps a table at least a quarter full.
 */
const usedBytesOf = ({ type, bytes, references }: HeapObject): number =>
  type === 'array' ? Math.min(bytes, Math.max(bytes / 4, bytesPerReference * references.length)) : bytes

/** The bytes of all data that the instances of a class keep alive. Through their functions, that includes the variables of the modules. */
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
