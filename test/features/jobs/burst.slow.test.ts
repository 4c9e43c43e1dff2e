import { createSharedMap } from 'grapevine-rx/shared-map'
import { type Fate, SimulatedDatabase } from '../storage/simulated-database.js'
import { JobFleet, range } from './fleet.js'

const schedules = 600
const callMs = 80
/** Store calls per uncontested run: one initial load, then a load and a save each for the claim and the outcome. */
const callsPerRun = 5

/** Simulates a pool of ten connections, in which each call waits for the first free one. */
const connectionPool = (): ((nowMs: number) => Fate) => {
  const freeAtMs = Array<number>(10).fill(0)
  return (nowMs) => {
    freeAtMs.sort((a, b) => a - b)
    freeAtMs[0] = Math.max(freeAtMs[0]!, nowMs) + callMs
    return { requestMs: freeAtMs[0] - nowMs, replyMs: 0 }
  }
}

test("600 schedules due together make few extra store calls and don't delay shared map writes beyond 1 s", async () => {
  const fleet = new JobFleet(({ jobs, work }) => {
    for (const i of range(1, schedules)) jobs.schedule(`tenant-${i}`, '5 0 0 * * *', work())
  })
  const { cluster } = fleet
  const database = new SimulatedDatabase(cluster.scheduler)
  fleet.storeFor = (host) => database.storeFor(host, () => cluster.time(host))
  const carts = createSharedMap(fleet.startThree().on('a').gossip, 'carts', { store: fleet.storeFor('a') })
  await cluster.advanceByAsync(4900)

  const pools = new Map(cluster.names.map((host) => [host, connectionPool()]))
  let calls = 0
  database.fateOf = ({ host }) => {
    calls += 1
    return pools.get(host)!(fleet.nowMs)
  }
  for (const i of range(1, 15)) {
    carts.set(`cart-${i}`, 1)
    await cluster.settle(carts.replicated(), 1000)
    await cluster.advanceByAsync(1000)
  }
  expect(fleet.calls).toHaveLength(schedules)
  expect(calls).toBeLessThan(1.3 * callsPerRun * schedules)
})
