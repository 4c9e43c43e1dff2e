import { timer } from 'rxjs'
import { seededRandom } from '../../../../src/lib/random.js'
import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'

const bytesPerSecond = 50_000
const valueBytes = 5000

/** Allows for a heartbeat until the reader asks, and for the reply to queue behind a window of writes. */
const promptMs = 2000

/**
 * Has a worker renew two leases behind a burst that takes up to 40 s to arrive. It abandons one of them along the way,
 * and may hang for a while after that one should have expired. Returns the properties that the history violates.
 */
export const backlogViolations = (seed: number): string[] => {
  const dice = new Dice(seededRandom(seed))
  const cluster = new SimulatedCluster({ seed, link: { latencyMs: dice.magnitude(1, 30), bytesPerSecond } })
  const [reader, worker] = cluster.startMany(['reader', 'worker'])
  const expired: string[] = []
  reader.updates$.subscribe(({ key, kind }) => kind === 'expired' && expired.push(key))
  const ttlMs = dice.between(6000, 10_000)
  const renew = (key: string) => timer(0, 2000, cluster.time('worker')).subscribe(() => worker.set(key, 1, { ttlMs }))
  renew('healthy')
  const abandoned = renew('abandoned')
  cluster.advanceBy(dice.between(3000, 5000))

  const burstMs = dice.between(5000, 40_000)
  const count = (burstMs * bytesPerSecond) / 1000 / valueBytes
  for (let i = 0; i < count; i++) worker.set(`k${i}`, 'x'.repeat(valueBytes))
  cluster.advanceBy(dice.between(0, 5000))
  abandoned.unsubscribe()
  cluster.runUntil(() => worker.get('abandoned') === undefined, ttlMs + 100, 100)
  cluster.advanceBy(promptMs)
  const isPrompt = expired.includes('abandoned')
  if (dice.chance(0.5)) {
    cluster.pause('worker')
    cluster.advanceBy(dice.between(1000, 3000))
    cluster.resume('worker')
  }
  cluster.advanceBy(burstMs)

  const properties = {
    "a renewed lease doesn't expire": !expired.includes('healthy'),
    'an abandoned lease expires promptly': isPrompt,
  }
  return Object.entries(properties).flatMap(([property, holds]) => (holds ? [] : property))
}
