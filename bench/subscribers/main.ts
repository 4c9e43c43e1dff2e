import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import * as t from 'io-ts'
import { type Observable, take } from 'rxjs'
import type * as Testing from '../../src/tools/testing/index.js'
import { inChildProcess } from '../lib/child.js'
import {
  kilobytes,
  median,
  mediansByCheckout,
  microseconds,
  paragraphs,
  type Run,
  sampleCheckouts,
} from '../lib/report.js'
import { cpuMs, liveHeapBytes } from '../lib/usage.js'

const keys = 1000
const subscribers = 1000

const rows = {
  warmReadUs: ['read the family while another subscription is open', microseconds],
  coldReadUs: ['read it with no other subscription', microseconds],
  familyBytes: ['heap per family subscription', kilobytes],
  familyUpdateUs: ['deliver a family update to one of many subscribers', microseconds],
  loneUpdateUs: ['write a key and deliver it to a single subscriber', microseconds],
  updatesBytes: ['heap per `updates$` subscription', kilobytes],
  updateUs: ['deliver an update to one of many `updates$` subscribers', microseconds],
} as const
type Figures = Record<keyof typeof rows, number>

interface Plan {
  /** The path to a built checkout. */
  readonly checkout: string
  readonly windowMs: number
}

/** Measures what each subscriber costs its process. With `--baseline`, also measures another checkout. */
export const run: Run = async (options) => {
  const windowMs = options.quick ? 5 : 400
  const results = await sampleCheckouts(options, (checkout) =>
    inChildProcess(import.meta.url, measure, { checkout, windowMs }, ['--single-threaded']),
  )
  return paragraphs(
    `The family has ${keys.toLocaleString('en')} keys and an io-ts schema, and "many" means ${subscribers.toLocaleString('en')}. The network is simulated, and all times are CPU times.`,
    mediansByCheckout(rows, results),
  )
}

export const measure = async ({ checkout, windowMs }: Plan): Promise<Figures> => {
  const require = createRequire(resolve(checkout, 'package.json'))
  const { SimulatedCluster } = require('grapevine-rx/testing') as typeof Testing
  const cluster = new SimulatedCluster({ options: { schema: { 'lease:*': t.type({ serial: t.number }) } } })
  const reader = cluster.start('reader')
  const peer = cluster.start('peer')
  let serial = 0
  const writeLocally = (): void => reader.set('lease:local', { serial: ++serial })
  const writeAtPeer = (count: number): void => {
    for (let i = 0; i < count; i++) peer.set(`lease:${i}`, { serial: ++serial })
    cluster.advanceBy(500)
  }
  writeAtPeer(keys)
  cluster.advanceBy(5000)

  let emissions = 0
  const subscribe = (stream$: Observable<unknown>) => stream$.subscribe(() => emissions++)

  /** Returns the median CPU time per emission over three windows, after two more to warm up the JIT. */
  const usPerEmission = (work: () => unknown): number => {
    const windows = Array.from({ length: 5 }, () => {
      const startMs = cpuMs()
      emissions = 0
      for (let calls = 1; cpuMs() - startMs < windowMs; calls *= 2) for (let i = 0; i < calls; i++) work()
      return (1000 * (cpuMs() - startMs)) / emissions
    })
    return median(windows.slice(2))
  }

  const withSubscribers = (count: number, streamOf$: () => Observable<unknown>, work: () => unknown) => {
    const bytesBefore = liveHeapBytes()
    const subscriptions = Array.from({ length: count }, () => subscribe(streamOf$()))
    cluster.advanceBy(1000)
    const cost = { bytes: (liveHeapBytes() - bytesBefore) / count, us: usPerEmission(work) }
    for (const subscription of subscriptions) subscription.unsubscribe()
    return cost
  }

  const leases$ = () => reader.family$('lease:*')
  const read = () => subscribe(leases$().pipe(take(1)))
  const updates = withSubscribers(
    subscribers,
    () => reader.updates$,
    () => writeAtPeer(10),
  )
  const family = withSubscribers(subscribers, leases$, writeLocally)
  return {
    warmReadUs: withSubscribers(1, leases$, read).us,
    coldReadUs: usPerEmission(read),
    familyBytes: family.bytes,
    familyUpdateUs: family.us,
    loneUpdateUs: withSubscribers(1, leases$, writeLocally).us,
    updatesBytes: updates.bytes,
    updateUs: updates.us,
  }
}
