import { interval } from 'rxjs'
import { MapDeployment } from '../support.js'
import { choicesFor, type Property } from './history.js'

/** A value that's renewed in time doesn't expire, and an abandoned one does. Each seed generates two histories. */
export const renewedDoesNotExpire: Property = (seed) =>
  Promise.resolve([...withStalls(seed), ...withStepsAndBacklogs(seed)])

/**
 * A value that's renewed in time doesn't expire, however its readers stall and whatever the clocks' offsets. Once it's
 * abandoned, it expires on each reader within 1.5 s of its deadline or of the end of that reader's stall.
 */
const withStalls = (seed: number): string[] => {
  const { between, oneOf } = choicesFor(seed)
  const deployment = new MapDeployment({ seed, link: { latencyMs: between(1, 20) } })
  const { cluster } = deployment
  const readers = ['a', 'b']
  for (const host of ['writer', ...readers])
    deployment.join(host, {}, { clockOffsetMs: oneOf([0, 0, -30_000, 30_000]) })
  const ttlMs = between(1000, 5000)
  const renew = (): void => deployment.on('writer').set('lease', true, { ttlMs })
  const renewals = interval(Math.floor(ttlMs / 3), cluster.time('writer')).subscribe(renew)
  cluster.advanceBy(ttlMs)

  const violations = new Set<string>()
  for (const host of readers) {
    deployment.on(host).changes$.subscribe(({ kind }) => {
      if (!renewals.closed) violations.add(`${host} emitted "${kind}" for a renewed value`)
    })
  }
  const stall = (host: string, ms: number): void => {
    cluster.pause(host)
    cluster.advanceBy(ms)
    cluster.resume(host)
  }
  for (let step = 0; step < 6; step++) {
    const host = oneOf(readers)
    stall(host, between(100, 2 * ttlMs))
    if (between(0, 1) === 1 && deployment.on(host).get('lease') !== true)
      violations.add(`${host} read no renewed value`)
    cluster.advanceBy(between(100, 2000))
  }

  cluster.advanceBy(ttlMs)
  renewals.unsubscribe()
  cluster.advanceBy(100)
  // A second reader that hangs can't answer the first one.
  if (between(0, 1) === 1) cluster.pause('b')
  stall('a', between(ttlMs, 2 * ttlMs))
  cluster.advanceBy(1500)
  if (deployment.on('a').get('lease') !== undefined) violations.add('a still has an abandoned value')
  return [...violations]
}

/**
 * Nor does it expire on any process when clocks step, or behind bursts of writes that take longer to send than its TTL.
 * Once it's abandoned, it expires within 2 s of its deadline, and no write in a burst is lost.
 */
const withStepsAndBacklogs = (seed: number): string[] => {
  const { between, oneOf } = choicesFor(seed)
  const deployment = new MapDeployment({ seed, link: { latencyMs: between(1, 20), bytesPerSecond: 1_000_000 } })
  const { cluster } = deployment
  const hosts = ['writer', 'a', 'b']
  for (const host of hosts) deployment.join(host, {}, { clockOffsetMs: oneOf([0, 0, -30_000, 30_000]) })
  const writer = deployment.on('writer')
  const ttlMs = between(5000, 7000)
  let deadlineMs = 0
  const renewals = interval(Math.floor(ttlMs / 3), cluster.time('writer')).subscribe(() => {
    writer.set('lease', true, { ttlMs })
    deadlineMs = deployment.nowMs + ttlMs
  })
  cluster.advanceBy(ttlMs)

  const violations = new Set<string>()
  for (const host of hosts) {
    deployment.on(host).changes$.subscribe(({ kind, key }) => {
      if (key === 'lease' && deployment.nowMs < deadlineMs - 10) violations.add(`${host} emitted "${kind}" too early`)
    })
  }
  let count = 0
  const burst = (): void => {
    const value = 'x'.repeat(oneOf([20_000, 100_000]))
    for (let bytes = between(8e6, 12e6); bytes > 0; bytes -= value.length) writer.set(`k${count++}`, value)
  }
  const stepClock = (): void => cluster.time(oneOf(hosts)).step(oneOf([-1, 1]) * oneOf([2000, 60_000, 10_800_000]))
  const burstStep = between(0, 5)
  for (let step = 0; step < 8; step++) {
    if (step === burstStep) burst()
    else stepClock()
    cluster.advanceBy(between(100, 5000))
  }

  if (between(0, 1) === 1) burst()
  cluster.advanceBy(between(0, 3000))
  renewals.unsubscribe()
  stepClock()
  cluster.advanceBy(deadlineMs + 2000 - deployment.nowMs)
  for (const host of hosts)
    if (deployment.on(host).get('lease') !== undefined) violations.add(`${host} still has an abandoned value`)
  cluster.advanceBy(60_000)
  for (const host of hosts) if (deployment.on(host).entries().size !== count) violations.add(`${host} lacks a write`)
  return [...violations]
}
