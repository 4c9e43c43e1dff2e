// Counts the work that a function does. Import this file first, because V8 only counts blocks in code that it compiles later.
import { Session } from 'node:inspector'
import { getHeapStatistics, setFlagsFromString } from 'node:v8'

/** We need both counts, because copying an array runs no blocks, and scanning one allocates nothing. */
export interface Work {
  readonly blocks: number
  readonly bytes: number
}

// Optimized code skips counters and allocations.
setFlagsFromString('--max-optimized-bytecode-size=0')
setFlagsFromString('--no-maglev')
const inspector = new Session()
inspector.connect()
inspector.post('Profiler.enable')
inspector.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })

/** Returns the number of blocks executed since the last call. */
const takeBlocks = (): number => {
  let blocks = 0
  // A session in the same thread calls back synchronously.
  inspector.post('Profiler.takePreciseCoverage', (_error, { result }) => {
    for (const { ranges } of result.flatMap(({ functions }) => functions))
      for (const { count } of ranges) blocks += count
  })
  return blocks
}

const allocatedBytes = (): number => getHeapStatistics().total_allocated_bytes

export const workOf = (run: () => void): Work => {
  takeBlocks()
  const bytesBefore = allocatedBytes()
  run()
  return { bytes: allocatedBytes() - bytesBefore, blocks: takeBlocks() }
}
