// The acks of sparse calls come late. Nothing that waits for an ack may get slower because of that.
import { Readable } from 'node:stream'
import { map, timer } from 'rxjs'
import { advanceAsync, numbers, outcomeOf, startThree } from './simulated.js'

/** Has `a` call `b` over proven connections, so that each has an unacknowledged envelope. */
const afterCall = (...options: Parameters<typeof startThree>) => {
  const three = startThree(...options)
  const { cluster, a, b } = three
  b.answer('echo', (value) => value)
  cluster.advanceBy(1000)
  const outcome = outcomeOf(a.request(b.name, 'echo', 1))
  cluster.advanceBy(10)
  expect(outcome).toEqual([1])
  return three
}

test.each(['a', 'b'] as const)('right after a call, %s leaves without waiting for a late ack', async (host) => {
  const { cluster } = afterCall()
  const startMs = cluster.now()
  await cluster.settle(cluster.gossip(host).leave())
  expect(cluster.now() - startMs).toBeLessThan(60)
})

test.each(['a', 'b'] as const)('right after a call, %s closes without waiting for a late ack', async (host) => {
  const three = afterCall()
  const startMs = three.cluster.now()
  await three.cluster.settle(three[host].close())
  expect(three.cluster.now() - startMs).toBeLessThan(60)
})

test('a stream with the smallest `maxUnackedBytes` never waits for a late ack', async () => {
  const { cluster, a, b } = afterCall({ maxUnackedBytes: 4096 })
  b.answerStream('count', () => Readable.from(numbers(30)))
  const arrivals: number[] = [cluster.now()]
  a.stream(b.name, 'count', null).subscribe(() => arrivals.push(cluster.now()))
  await advanceAsync(cluster, 2000)
  const pauses = arrivals.slice(1).map((ms, i) => ms - arrivals[i]!)
  expect(pauses).toHaveLength(30)
  expect(Math.max(...pauses)).toBeGreaterThan(40)
  expect(Math.max(...pauses)).toBeLessThan(100)
})

test('sparse calls over a slow link never make `requestAny` avoid the peer', () => {
  const { cluster, a } = afterCall()
  cluster.network.setLink('a', 'b', { latencyMs: 300 })
  cluster.advanceBy(5000)
  for (const i of numbers(20)) {
    const outcome = outcomeOf(a.requestAny('echo', i))
    cluster.advanceBy(610)
    expect(outcome).toEqual([i])
  }
})

test('a call that starts just before `close` still gets a prompt reply', async () => {
  const { cluster, a, b } = afterCall()
  b.answer('slow', () => timer(30, cluster.scheduler).pipe(map(() => 'done')))
  cluster.advanceBy(1000)
  const outcome = outcomeOf(a.request(b.name, 'slow', null))
  await cluster.settle(a.close())
  expect(outcome).toEqual(['done'])
})

test("a caller's `leave` doesn't wait for a hung peer that has answered", async () => {
  const { cluster } = afterCall()
  cluster.pause('b')
  const startMs = cluster.now()
  await cluster.settle(cluster.gossip('a').leave())
  expect(cluster.now() - startMs).toBeLessThan(1000)
})

test("a node doesn't keep dialling a caller that crashed before it acknowledged the reply", () => {
  const { cluster } = afterCall()
  cluster.crash('a')
  cluster.advanceBy(5000)
  const suspect = jest.spyOn(cluster.gossip('b'), 'suspect') // called after each failed dial
  cluster.advanceBy(10_000)
  expect(suspect).not.toHaveBeenCalled()
})
