import { setTimeout as delay } from 'node:timers/promises'
import type { Gossip } from '../../src/gossip/index.js'
import { inChildProcess } from '../lib/child.js'
import { megabytes, milliseconds, paragraphs, type Run, seconds, sideBySide, whole } from '../lib/report.js'
import { loadLibrary } from '../lib/systems.js'
import { cpuMs, heapBytes, liveHeapBytes } from '../lib/usage.js'

const nodes = 10
const keys = Array.from({ length: 1000 }, (_, i) => `key-${i}`)
const writesPerSecond = 5000
const settleMs = 3000
const timeoutMs = 30_000

export const run: Run = async ({ quick, runs }) => {
  const writingS = quick ? 1 : 10 * runs
  const result = await inChildProcess(import.meta.url, measure, { writingS })
  return paragraphs(
    `${nodes} nodes run in one process. One of them sets ${writesPerSecond} values per second over ${keys.length} keys ` +
      `for ${writingS} s. CPU and heap figures cover the whole process.`,
    sideBySide(['result'], [result]),
  )
}

export const measure = async ({ writingS }: { readonly writingS: number }) => {
  const create = loadLibrary({})
  const writer = create({ cluster: 'bench' })
  await writer.start()
  const readers = Array.from({ length: nodes - 1 }, () => create({ cluster: 'bench', seeds: [writer.name] }))
  let published = 0
  let maxWaitingKeys = 0
  let falseFailures = 0
  for (const node of [writer, ...readers])
    node.failures$.subscribe(() => {
      falseFailures += 1
    })
  for (const node of readers)
    node.updates$.subscribe(({ version }) => {
      published = Math.max(published, version)
    })
  writer.pressure$.subscribe(({ waitingKeys }) => {
    maxWaitingKeys = Math.max(maxWaitingKeys, waitingKeys)
  })
  await Promise.all(readers.map((node) => node.start()))
  await delay(settleMs)

  const before = { heapBytes: liveHeapBytes(), cpuMs: cpuMs() }
  const { requested, maxHeapBytes } = await write(writer, writingS)
  const usedCpuMs = cpuMs() - before.cpuMs
  const convergedMs = await timeToConverge(writer, readers)
  return {
    'all nodes agree after the last write': seconds(convergedMs),
    'writes requested': whole(requested),
    'writes published': whole(published),
    'most keys waiting': whole(maxWaitingKeys),
    'CPU per second while writing': milliseconds(usedCpuMs / writingS),
    'heap before': megabytes(before.heapBytes),
    'largest heap, garbage included': megabytes(maxHeapBytes),
    'heap after': megabytes(liveHeapBytes()),
    'false failures': whole(falseFailures),
  }
}

/** Writes the keys round-robin at a constant rate, catching up if a timer fires late. */
const write = async (writer: Gossip, writingS: number) => {
  const startMs = performance.now()
  let requested = 0
  let maxHeapBytes = 0
  while (requested < writingS * writesPerSecond) {
    await delay(10)
    const due = Math.min(writingS, (performance.now() - startMs) / 1000) * writesPerSecond
    for (; requested < due; requested++) writer.set(keys[requested % keys.length]!, requested)
    maxHeapBytes = Math.max(maxHeapBytes, heapBytes())
  }
  return { requested, maxHeapBytes }
}

/** Measures the time until every reader has the writer's values. Resolves to `Infinity` on timeout. */
const timeToConverge = async (writer: Gossip, readers: readonly Gossip[]): Promise<number> => {
  const startMs = performance.now()
  while (!readers.every((reader) => keys.every((key) => reader.value(writer.name, key) === writer.get(key)))) {
    if (performance.now() - startMs > timeoutMs) return Infinity
    await delay(5)
  }
  return performance.now() - startMs
}
