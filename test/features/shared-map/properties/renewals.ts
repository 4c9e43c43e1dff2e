import { interval } from 'rxjs'
import { MapDeployment } from '../support.js'
import { choicesFor, type Property } from './history.js'

/**
 * A value that's renewed in time doesn't expire, however its readers stall and whatever the clocks' offsets. Once it's
 * abandoned, it expires on each reader within 1.5 s of its deadline or of the end of that reader's stall.
 */
export const renewedDoesNotExpire: Property = (seed) => {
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
  return Promise.resolve([...violations])
}
