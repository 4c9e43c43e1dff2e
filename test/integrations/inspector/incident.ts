// Simulates a cluster that has been through an incident. Used for the dashboard's tests and screenshots.
import { catchError, EMPTY, interval, map, mergeMap } from 'rxjs'
import { inspect, type Inspector } from '../../../src/integrations/inspector/index.js'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createMessages } from '../../../src/features/messages/index.js'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

/** The cluster after the incident. Its clock is frozen until the caller advances it. */
export interface Incident {
  readonly cluster: SimulatedCluster
  readonly inspector: Inspector
  /** The name of the node that plays each part in the incident. The `hung` node has since recovered. */
  readonly names: Readonly<Record<'inspected' | 'crashed' | 'hung' | 'draining', string>>
}

/**
 * Simulates an incident in a cluster of `size` nodes (at least 6), of which the first six use messages, jobs and shared
 * maps. One node hangs for a while, one crashes, one loses its link to the inspected node, and one starts draining.
 *
 * @param phaseMs The time between faults. The whole run takes four phases.
 */
export const afterIncident = async (size: number, phaseMs: number): Promise<Incident> => {
  // Large clusters gossip less often, to save CPU time. Small ones encode their messages, because only encoded messages
  // count as traffic.
  const intervalMs = size > 100 ? 5000 : 1000
  const tuning = { roundIntervalMs: intervalMs, heartbeatIntervalMs: intervalMs }
  const cluster = new SimulatedCluster({
    seed: 3,
    link: { latencyMs: 2, jitterMs: 2 },
    encode: size < 20,
    options: { tuning },
  })
  const all = Array.from({ length: size }, (_, i) => nameOf(i, cluster.random))
  const [inspected, crashed, hung, draining, cutOff] = all as [string, string, string, string, string]
  for (const [i, name] of all.entries()) {
    const options = { cluster: 'orders', name, roles: [roleOf(i)], host: `10.0.${3 + (i >> 7)}.${17 + (i % 128)}` }
    const node = cluster.start(name, { options: { ...options, port: 9000 } })
    node.set('version', '2.14.0')
    node.set('load', Math.round(cluster.random() * 100) / 100)
  }
  cluster.runUntilSettled()
  const gossip = cluster.gossip(inspected)
  const own = startApplication(cluster, inspected)
  const other = startApplication(cluster, crashed)
  for (const name of all.slice(2, 6)) startApplication(cluster, name)
  cluster.advanceBy(5000)
  own.flags.set('checkout-v2', true)
  own.flags.set('max-basket-items', 50)
  other.flags.set('banner', { text: 'Free shipping', regions: ['eu'] })
  own.secrets.set('payment-key', 'sk-live-1234')
  const inspector = await inspect(gossip, { jobs: own.jobs, maps: { flags: { from: own.flags, keys: 'all' } } })

  // The inspected node alternates requests between the node that will hang and the one that will be cut off.
  const ask$ = (i: number) => own.messages.request(i % 2 === 0 ? hung : cutOff, 'price', i, { timeoutMs: 2000 })
  interval(250, cluster.time(inspected))
    .pipe(mergeMap((i) => ask$(i).pipe(catchError(() => EMPTY))))
    .subscribe()

  const leases = { 'lease:invoice-17': crashed, 'lease:report': draining, 'lease:video-4': cutOff }
  for (const [key, name] of Object.entries(leases)) {
    const progress$ = interval(10_000, cluster.time(name)).pipe(map((percent) => ({ percent })))
    progress$.subscribe(cluster.gossip(name).sink(key, { ttlMs: 30_000 }))
  }

  cluster.advanceBy(phaseMs)
  cluster.pause(hung)
  cluster.advanceBy(15_000)
  cluster.resume(hung)
  cluster.advanceBy(phaseMs)
  cluster.crash(crashed)
  for (let i = 0; i < 12; i++) own.messages.send(crashed, 'order', { id: i })
  cluster.advanceBy(phaseMs)
  cluster.network.cut(gossip.address.host, cluster.gossip(cutOff).address.host)
  cluster.advanceBy(phaseMs)
  void cluster.gossip(draining).drain()
  cluster.advanceBy(3000)
  return { cluster, inspector, names: { inspected, crashed, hung, draining } }
}

const startApplication = (cluster: SimulatedCluster, name: string) => {
  const gossip = cluster.gossip(name)
  const jobs = createJobs(gossip)
  jobs.schedule('expire-baskets', '*/20 * * * * *', () => undefined)
  jobs.schedule('sync-prices', '*/30 * * * * *', ({ scheduledAt }) => {
    if (scheduledAt.getUTCMinutes() % 4 === 1 && scheduledAt.getUTCSeconds() === 0)
      throw new Error('the supplier answers with status 503')
  })
  jobs.schedule('daily-report', '0 3 * * *', () => undefined)
  const flags = createSharedMap(gossip, 'flags')
  const secrets = createSharedMap(gossip, 'secrets')
  const messages = createMessages(gossip)
  messages.answer('price', () => 19)
  return { jobs, flags, secrets, messages }
}

const roleOf = (i: number): string => (i % 6 === 2 ? 'web' : i % 3 === 0 && i > 0 ? 'worker' : 'api')

/** Returns a node name in the style of a Kubernetes Deployment, a StatefulSet or an EC2 host, depending on the role. */
const nameOf = (i: number, random: () => number): string => {
  if (roleOf(i) === 'web') return `web-${(i - 2) / 6}`
  if (roleOf(i) === 'worker') return `ip-10-0-${3 + (i >> 7)}-${17 + (i % 128)}.ec2.internal`
  const letters = 'bcdfghjklmnpqrstvwxz2456789'
  const suffix = Array.from({ length: 5 }, () => letters[Math.floor(random() * letters.length)]).join('')
  return `orders-7d9f8c6b5-${i === 1 ? 'x2k4p' : suffix}`
}
