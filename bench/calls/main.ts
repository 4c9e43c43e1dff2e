import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import { filter, firstValueFrom, lastValueFrom, skip } from 'rxjs'
import type * as Messaging from '../../src/features/messages/index.js'
import { inChildProcess } from '../lib/child.js'
import { markdown, median, microseconds, paragraphs, progress, type Run } from '../lib/report.js'
import { loadLibrary } from '../lib/systems.js'
import { cpuMs } from '../lib/usage.js'

interface Plan {
  /** The path to a built checkout. */
  readonly checkout: string
  /** Scales the amount of work down for a smoke test. */
  readonly scale: number
}

const pacedCalls = 15_000
const streams = 10_000
const valuesPerStream = 2
const row = 'x'.repeat(4000)
const batchSize = 100

/** Measures what an ordinary `set` or `send` costs, and what concurrency adds to paced sends and generator streams. */
export const run: Run = async ({ quick, runs, baseline }) => {
  const scale = quick ? 0.02 : 1
  const checkouts = baseline === undefined ? ['.'] : ['.', baseline]
  const results = checkouts.map((checkout) => ({
    checkout,
    ordinary: [] as Awaited<ReturnType<typeof measureOrdinary>>[],
    concurrent: [] as Awaited<ReturnType<typeof measureConcurrent>>[],
  }))
  for (let sample = 0; sample < (quick ? 1 : 5 * runs); sample++) {
    for (const { checkout, ordinary, concurrent } of sample % 2 === 0 ? results : results.toReversed()) {
      progress(`${checkout}: run ${sample + 1}`)
      const plan = { checkout, scale }
      ordinary.push(await inChildProcess(import.meta.url, measureOrdinary, plan, ['--single-threaded']))
      // A baseline may take quadratic time, so it gets fewer samples.
      if (sample < (checkout === '.' ? 3 : 1) * runs)
        concurrent.push(await inChildProcess(import.meta.url, measureConcurrent, plan))
    }
  }

  const concurrentRow = (title: string, name: 'paced' | 'streams'): string[] => [
    title,
    ...results.map(({ concurrent }) => `${median(concurrent.map((figures) => figures[name])).toFixed(2)} x`),
    ...(baseline === undefined ? [] : ['']),
  ]
  const ordinaryRow = (title: string, name: 'setUs' | 'sendUs'): string[] => {
    const [ours = NaN, theirs] = results.map(({ ordinary }) => median(ordinary.map((figures) => figures[name])))
    const comparison = theirs === undefined ? [] : [microseconds(theirs), `${(ours / theirs).toFixed(2)} x`]
    return [title, microseconds(ours), ...comparison]
  }
  return paragraphs(
    `Two nodes in one process talk over loopback, and CPU time covers both. Paced messages and stream values are 4 kB, and each stream has ${valuesPerStream} values. The figures are medians.`,
    markdown(
      ['CPU time', ...(baseline === undefined ? ['result'] : ['this checkout', baseline, 'ratio'])],
      [
        concurrentRow(`${pacedCalls} \`sendPaced\` calls, concurrent / sequential`, 'paced'),
        concurrentRow(`${streams} generator streams, concurrent / sequential`, 'streams'),
        ordinaryRow('`set` with a small object', 'setUs'),
        ordinaryRow('`send` with a small object', 'sendUs'),
      ],
    ),
  )
}

const startPair = async (checkout: string) => {
  const create = loadLibrary({ checkout })
  const require = createRequire(resolve(checkout, 'package.json'))
  const { createMessages } = require('grapevine-rx/messages') as typeof Messaging
  const start = async (seeds: readonly string[]) => {
    const gossip = create({ cluster: 'bench', seeds })
    const messages = createMessages(gossip)
    await gossip.start()
    await messages.ready()
    return { gossip, messages, name: gossip.name }
  }
  const a = await start([])
  const b = await start([a.name])
  await firstValueFrom(a.messages.peers$.pipe(filter((peers) => peers.has(b.name))), { defaultValue: undefined })
  return { a, b }
}

const cpuMsOf = async (work: () => Promise<unknown>): Promise<number> => {
  const startMs = cpuMs()
  await work()
  return cpuMs() - startMs
}

const statusOf = (load: number) => ({ url: 'http://pod-1:3000', load, tags: ['gpu', 'eu'], limits: { cpu: 4 } })

export const measureOrdinary = async ({ checkout, scale }: Plan): Promise<{ setUs: number; sendUs: number }> => {
  const { a, b } = await startPair(checkout)
  const batches = Math.ceil(40 * scale)
  /** Returns the best of ten windows, which leaves out the compiler's warm-up and full garbage collections. */
  const usPerCall = async (batch: () => Promise<unknown>): Promise<number> => {
    const window = async (): Promise<void> => {
      for (let i = 0; i < batches; i++) await batch()
    }
    let bestMs = Infinity
    for (let i = 0; i < 10; i++) bestMs = Math.min(bestMs, await cpuMsOf(window))
    return (1000 * bestMs) / (batches * batchSize)
  }
  const keys = Array.from({ length: batchSize }, (_, i) => `key-${i}`)
  let load = 0
  const setUs = await usPerCall(async () => {
    load += 1
    for (const key of keys) a.gossip.set(key, statusOf(load))
    await new Promise(setImmediate)
  })
  const sendUs = await usPerCall(() => {
    const arrival = firstValueFrom(b.messages.of$('status').pipe(skip(batchSize - 1)), { defaultValue: undefined })
    for (let i = 0; i < batchSize; i++) a.messages.send(b.name, 'status', statusOf(i))
    return arrival
  })
  return { setUs, sendUs }
}

export const measureConcurrent = async ({ checkout, scale }: Plan): Promise<{ paced: number; streams: number }> => {
  const { a, b } = await startPair(checkout)
  b.messages.of$('row').subscribe()
  b.messages.answer('barrier', () => null)
  b.messages.answerStream('rows', async function* () {
    for (let i = 0; i < valuesPerStream; i++) yield await Promise.resolve(row)
  })
  const ratioOf = async (count: number, call: () => Promise<unknown>): Promise<number> => {
    const delivered = (): Promise<unknown> =>
      firstValueFrom(a.messages.request(b.name, 'barrier'), { defaultValue: undefined })
    const inSequence = async (calls: number): Promise<void> => {
      for (let i = 0; i < calls; i++) await call()
      await delivered()
    }
    await inSequence(count / 5) // warm-up
    const sequentialMs = await cpuMsOf(() => inSequence(count))
    return (await cpuMsOf(() => Promise.all(Array.from({ length: count }, call)).then(delivered))) / sequentialMs
  }
  return {
    paced: await ratioOf(pacedCalls * scale, () => a.messages.sendPaced(b.name, 'row', row)),
    streams: await ratioOf(streams * scale, () =>
      lastValueFrom(a.messages.stream(b.name, 'rows'), { defaultValue: undefined }),
    ),
  }
}
