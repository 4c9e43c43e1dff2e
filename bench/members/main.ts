import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import * as t from 'io-ts'
import { z } from 'zod'
import type { AnyValues, Gossip } from '../../src/gossip/index.js'
import type * as Testing from '../../src/tools/testing/index.js'
import { inChildProcess } from '../lib/child.js'
import { mediansByCheckout, microseconds, paragraphs, type Run, sampleCheckouts } from '../lib/report.js'
import { cpuMs } from '../lib/usage.js'

const rows = {
  zodChangeUs: ['a value changes, with a zod schema', microseconds],
  ioTsChangeUs: ['a value changes, with an io-ts schema', microseconds],
  plainChangeUs: ['a value changes, without a schema', microseconds],
  zodRenewalUs: ['a value is renewed, with a zod schema', microseconds],
  ioTsRenewalUs: ['a value is renewed, with an io-ts schema', microseconds],
  plainRenewalUs: ['a value is renewed, without a schema', microseconds],
} as const
type Figures = Record<keyof typeof rows, number>

interface Plan {
  /** The path to a built checkout. */
  readonly checkout: string
  readonly members: number
  readonly windowMs: number
}

/** Measures what one write costs a `values$` subscriber when every member publishes the same key. */
export const run: Run = async (options) => {
  const size = options.quick ? { members: 5, windowMs: 5 } : { members: 200, windowMs: 50 }
  const flags = ['--single-threaded', '--no-incremental-marking']
  const results = await sampleCheckouts(options, (checkout) =>
    inChildProcess(import.meta.url, measure, { checkout, ...size }, flags),
  )
  return paragraphs(
    `In a simulated cluster, ${size.members} members publish the same key, and one of them subscribes to its \`values$\`. Each figure is the CPU time for one local write, including its delivery to the subscriber.`,
    mediansByCheckout(rows, results),
  )
}

const zodStatus = z.object({
  url: z.string(),
  version: z.string(),
  load: z.number(),
  tags: z.array(z.string()),
  limits: z.object({ cpu: z.number(), jobs: z.number() }),
})
const ioTsStatus = t.type({
  url: t.string,
  version: t.string,
  load: t.number,
  tags: t.array(t.string),
  limits: t.type({ cpu: t.number, jobs: t.number }),
})

type Publisher = Pick<Gossip<AnyValues>, 'name' | 'set' | 'value' | 'values$'>

const publish = (gossip: Publisher, load: number): void => {
  const url = `http://${gossip.name}:3000`
  const status = { url, version: '2.4.1', load, tags: ['gpu', 'eu'], limits: { cpu: 4, jobs: 16 } }
  gossip.set('status', status, { ttlMs: 3_600_000 })
}

export const measure = async ({ checkout, members, windowMs }: Plan): Promise<Figures> => {
  const require = createRequire(resolve(checkout, 'package.json'))
  const { SimulatedCluster } = require('grapevine-rx/testing') as typeof Testing
  const cluster = new SimulatedCluster()
  const withZod = cluster.start('zod', { options: { schema: { status: zodStatus } } })
  const withIoTs = cluster.start('io-ts', { options: { schema: { status: ioTsStatus } } })
  const withoutSchema = cluster.start('plain')
  const readers = [withZod, withIoTs, withoutSchema]
  const nodes = [...readers, ...Array.from({ length: members - readers.length }, (_, i) => cluster.start(`n${i}`))]
  for (const node of nodes) publish(node, 0)
  const hasAllValues = (reader: Publisher): boolean => nodes.every(({ name }) => reader.value(name, 'status'))
  while (!readers.every(hasAllValues)) cluster.advanceBy(500)

  /**
   * Times `work` in six windows and returns the best, because a full garbage collection of the simulated cluster skews
   * any window it lands in.
   */
  const usPerCall = (work: () => void): number => {
    const windows = Array.from({ length: 6 }, () => {
      const startMs = cpuMs()
      let calls = 0
      for (; cpuMs() - startMs < windowMs; calls += 20) for (let i = 0; i < 20; i++) work()
      return (1000 * (cpuMs() - startMs)) / calls
    })
    return Math.min(...windows)
  }

  const costsOf = (reader: Publisher) => {
    let load = 0
    const subscription = reader.values$('status').subscribe()
    const changeUs = usPerCall(() => publish(reader, ++load))
    const renewalUs = usPerCall(() => publish(reader, load))
    subscription.unsubscribe()
    return { changeUs, renewalUs }
  }

  // Warm up the compiler, or whichever reader goes first would look slower than the others.
  for (const reader of readers) costsOf(reader)
  const zod = costsOf(withZod)
  const ioTs = costsOf(withIoTs)
  const plain = costsOf(withoutSchema)
  return {
    zodChangeUs: zod.changeUs,
    ioTsChangeUs: ioTs.changeUs,
    plainChangeUs: plain.changeUs,
    zodRenewalUs: zod.renewalUs,
    ioTsRenewalUs: ioTs.renewalUs,
    plainRenewalUs: plain.renewalUs,
  }
}
