import { seededRandom } from 'grapevine-rx/testing'
import { Fleet, overlapping } from './fleet.js'

const size = 4
const maxClockOffsetMs = 2000
/** Each job has a run a second, so every change of an owner meets a run. */
const names = Array.from({ length: 25 }, (_, i) => `job-${i}`)
const lastSecond = 100

/** A crash is "between runs" if the node has ended no work within this time. A record needs a few milliseconds to leave its node. */
const quietMs = 50

/** Replaces processes without a break: mostly as a rolling deploy does, and sometimes after a crash or the loss of a machine. */
const churn = (seed: number) => {
  const random = seededRandom(seed)
  const fleet = new Fleet(
    ({ jobs, work }) =>
      names.map((name) => jobs.schedule(name, '* * * * * *', (run) => work(random() < 0.5 ? 0 : 200)(run))),
    { seed, link: { latencyMs: 1, jitterMs: 4 } },
  )
  const { cluster, calls } = fleet
  const serving: string[] = []
  let started = 0
  const start = (clockOffsetMs = (2 * random() - 1) * maxClockOffsetMs): void => {
    const { name, gossip } = fleet.start(`n${started++}`, { seeds: serving.slice(-2), clockOffsetMs })
    serving.push(name)
    cluster.runUntil(() => gossip.status.kind === 'ready', 30_000, 10)
  }
  const kill = (name: string, vanishes: boolean): void => {
    const isBusy = () => calls.slice(-200).some(({ node, endMs }) => node === name && endMs > fleet.nowMs - quietMs)
    cluster.runUntil(() => !isBusy(), 60_000, 5)
    if (vanishes) for (const other of cluster.names) cluster.network.setLink(other, name, { loss: 1 })
    if (vanishes) for (const other of cluster.names) cluster.network.cut(name, other)
    cluster.crash(name)
  }

  start(0)
  while (serving.length < size) start()
  while (fleet.nowMs < lastSecond * 1000) {
    const fate = random()
    if (fate < 0.25) kill(serving.splice(Math.floor(random() * size), 1)[0]!, fate < 0.08)
    start()
    cluster.advanceBy(random() * 2000)
    if (serving.length > size) cluster.leave(serving.shift()!)
    cluster.advanceBy(random() * 4000)
  }
  const hasCaughtUp = () =>
    calls.filter(({ scheduledMs }) => scheduledMs === (lastSecond + 1) * 1000).length >= names.length
  cluster.runUntil(hasCaughtUp, 60_000, 1000)
  return { fleet, started }
}

// 4 seeds, 25 jobs and 100 seconds are 10,000 runs.
test.each([1, 2, 3, 4])(
  'no run is skipped, doubled or overlapped through deploys, crashes and wrong clocks (seed %i)',
  (seed) => {
    const { fleet, started } = churn(seed)
    const everySecond = Array.from({ length: lastSecond }, (_, i) => i + 1)
    for (const name of names) {
      const calls = fleet.calls.filter(({ job }) => job === name)
      expect(calls.map(({ scheduledMs }) => scheduledMs / 1000).filter((second) => second <= lastSecond)).toEqual(
        everySecond,
      )
      expect(overlapping(calls)).toEqual([])
      expect(new Set(calls.map(({ node }) => node)).size).toBeGreaterThan(3)
    }
    expect(fleet.diagnostics).toEqual([])
    expect(started).toBeGreaterThan(25)
  },
)
