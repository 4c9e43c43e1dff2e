import { spawn } from 'node:child_process'
import { constants, totalmem } from 'node:os'
import { getHeapStatistics } from 'node:v8'
import { UsageError } from '../command.js'

/** The memory for one node's record of one peer. */
const bytesPerPair = 175
/** The fixed memory of a node: streams, timers and messages in transit. */
const bytesPerNode = 100_000
/** The share that is on the JavaScript heap, including garbage. The idle is in typed arrays. */
const heapShare = 0.7
const megabyte = 1024 * 1024

/** The memory that a simulation of this size needs. */
export const bytesFor = (nodes: number): number => 200 * megabyte + nodes * (bytesPerNode + nodes * bytesPerPair)

/** Throws if this machine has too little memory. */
export const checkMemory = (nodes: number, machineBytes = totalmem()): void => {
  if (bytesFor(nodes) <= machineBytes) return
  let maxNodes = nodes
  while (maxNodes > 2 && bytesFor(maxNodes) > machineBytes) maxNodes = Math.floor(maxNodes * 0.99)
  throw new UsageError(
    `${nodes} nodes take about ${gigabytes(bytesFor(nodes))} of memory, as each of them knows all others; ` +
      `this machine has ${gigabytes(machineBytes)}, enough for ${maxNodes} nodes`,
  )
}

/** Smaller simulations finish faster than Node restarts with other flags. */
const minNodesToTune = 300
/** A larger young generation keeps temporary objects from being promoted. */
const youngFlag = '--max-semi-space-size'

/** The Node flags that a simulation of this size needs and this process lacks. */
export const missingNodeFlags = (
  nodes: number,
  given: readonly string[] = process.execArgv,
  limitBytes = getHeapStatistics().heap_size_limit,
  machineBytes = totalmem(),
): readonly string[] => {
  const heapBytes = Math.min(machineBytes, heapShare * bytesFor(nodes))
  const flags: string[] = []
  if (heapBytes > limitBytes) flags.push(`--max-old-space-size=${Math.ceil(heapBytes / megabyte)}`)
  const isTuned = given.some((flag) => flag.startsWith(youngFlag))
  if (nodes >= minNodesToTune && !isTuned) flags.push(`${youngFlag}=64`)
  return flags
}

const gigabytes = (bytes: number): string => `${Number((bytes / 1e9).toPrecision(2))} GB`

/** Runs the same command line in another process, with more flags of Node. Returns its exit status. */
export const respawn = (flags: readonly string[]): Promise<number> =>
  new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [...process.execArgv, ...flags, ...process.argv.slice(1)], {
      stdio: 'inherit',
    })
    // Ctrl-C reaches the child as well, which ends cleanly; a signal sent to this process alone does not.
    process.on('SIGINT', () => process.stdin.isTTY || child.kill('SIGINT'))
    for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill(signal))
    child.on('error', reject)
    child.on('exit', (status, signal) => resolve(status ?? 128 + constants.signals[signal ?? 'SIGTERM']))
  })
