import { getHeapCodeStatistics } from 'node:v8'

/** Memory of this process after a full collection. */
export interface Memory {
  /** The heap, including the external memory of typed arrays and buffers. */
  readonly heapBytes: number
  /** The part of the heap that is compiled code. All nodes of a process share it. */
  readonly codeBytes: number
  readonly rssBytes: number
}

/** Collects garbage, then measures. Needs `--expose-gc`. */
export const memory = (): Memory => {
  if (globalThis.gc === undefined) throw new Error('run with --expose-gc')
  globalThis.gc()
  globalThis.gc()
  return { heapBytes: heapBytes(), codeBytes: codeBytes(), rssBytes: process.memoryUsage.rss() }
}

/** The current heap and external memory, garbage included. */
export const heapBytes = (): number => {
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

const codeBytes = (): number => {
  const { code_and_metadata_size: machineCode, bytecode_and_metadata_size: bytecode } = getHeapCodeStatistics()
  return machineCode + bytecode
}

/** One node's share of the heap and of the compiled code. */
export type HeapPerNode = Pick<Memory, 'heapBytes' | 'codeBytes'>

/** The growth of the heap, divided by the number of nodes. */
export const heapPerNode = (before: Memory, after: Memory, nodes: number): HeapPerNode => ({
  heapBytes: (after.heapBytes - before.heapBytes) / nodes,
  codeBytes: (after.codeBytes - before.codeBytes) / nodes,
})

/** The heap without machine code and bytecode. It still includes V8's other data about the code. */
export const withoutCode = ({ heapBytes, codeBytes }: HeapPerNode): number => heapBytes - codeBytes
