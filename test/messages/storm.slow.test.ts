import { SimulatedCluster } from 'grapevine-rx/testing'
import { BehaviorSubject, map, timer } from 'rxjs'
import { generateKey } from '../../src/network/security/key.js'
import { attach, outcomeOf } from './simulated.js'

const hosts = ['a', 'b', 'c', 'd']
/** Each message has its number as its topic, by which `lost$` identifies it. */
const count = 1500
const seeds = Array.from({ length: Number(process.env['MESSAGE_STORMS'] ?? 3) }, (_, i) => i + 1)

test.each(seeds)('messages keep their promises through random faults, seed %i', async (seed) => {
  const keys = new BehaviorSubject([generateKey()])
  const cluster = new SimulatedCluster({ seed, options: { encryptionKeys: keys } })
  const pick = <T>(items: readonly T[]): T => items[Math.floor(cluster.random() * items.length)]!
  cluster.startMany(hosts, { seeds: hosts })
  const start = async (host: string) => {
    const member = await attach(cluster, host, { maxQueuedBytes: 4096 })
    member.answer('echo', (value) => timer(pick([0, 2000]), cluster.scheduler).pipe(map(() => value)))
    const arrived: number[] = []
    for (let id = 0; id < count; id++) member.of$(String(id)).subscribe(() => arrived.push(id))
    return { ...member, host, sent: new Map<string, number[]>(), arrived }
  }
  const running = await Promise.all(hosts.map(start))
  const all = [...running]
  const requests = new Map<number, unknown[]>()
  const heal = (): void => {
    cluster.network.heal()
    for (const host of hosts) cluster.resume(host)
  }
  const faults: readonly ((host: string) => unknown)[] = [
    heal,
    heal,
    (host) => cluster.network.partition([host]),
    (host) => cluster.network.cut(host, pick(hosts)),
    (host) => cluster.pause(host),
    () => keys.next([generateKey(), keys.value[0]!]),
    async (host) => {
      cluster.resume(host)
      cluster.restart(host)
      all.push((running[hosts.indexOf(host)] = await start(host)))
    },
  ]

  for (let id = 0; id < count; id++) {
    if (id % 60 === 0) await pick(faults)(pick(hosts))
    cluster.advanceBy(pick([0, 0, 1, 200]))
    const [from, to] = [pick(running), pick(running)]
    if (cluster.time(from.host).paused) continue
    from.sent.set(to.name, [...(from.sent.get(to.name) ?? []), id])
    from.send(to.name, String(id), Buffer.alloc(pick([0, 1000])))
    if (id % 5 === 0) requests.set(id, outcomeOf(from.request(to.name, 'echo', id)))
  }
  heal()
  cluster.advanceBy(60_000)

  for (const from of all) {
    const lost = from.lost.map(({ topic }) => Number(topic))
    for (const [name, ids] of from.sent) {
      const arrived = all.flatMap((to) => (to.name === name ? to.arrived.filter((id) => ids.includes(id)) : []))
      expect(arrived).toEqual(ids.filter((id) => arrived.includes(id))) // once, in order
      expect(ids.filter((id) => !arrived.includes(id) && !lost.includes(id))).toEqual([])
    }
  }
  for (const [id, outcome] of requests) expect([[id], ['GONE'], ['REFUSED'], ['TIMEOUT']]).toContainEqual(outcome)
  for (const member of running) member.broadcast('x', 'healed')
  cluster.advanceBy(100)
  expect(running.map(({ received }) => received.length)).toEqual([3, 3, 3, 3])
})
