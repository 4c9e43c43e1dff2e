import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER } from 'rxjs'
import { SendQueues } from '../../../src/features/messages/delivery/send-queues.js'
import { advanceAsync, attach, numbers, outcomeOf, startThree } from './simulated.js'

const kilobyte = 'x'.repeat(1000)

describe('while a node joins,', () => {
  /** Starts `b`, and prepares `a` so that it joins when `join` is called. */
  const prepare = () => {
    const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 1 } })
    cluster.start('b')
    const b = attach(cluster, 'b')
    cluster.advanceBy(5000)
    cluster.pause('b')
    cluster.start('a', { seeds: ['b'] })
    const a = attach(cluster, 'a', { maxUnackedBytes: 4096 })
    const join = (): void => {
      cluster.resume('b')
      cluster.advanceBy(5000)
    }
    return { cluster, a, b, join }
  }

  test('the messages that exceed maxUnackedBytes are reported, and the receiver sees a gap after the rest', () => {
    const { cluster, a, b, join } = prepare()
    for (const i of numbers(100)) a.send(b.name, 'x', i)
    cluster.advanceBy(10)
    const kept = 100 - a.lost.length
    expect(kept).toBeLessThan(4096 / 100)
    join()
    expect(b.received).toEqual([...numbers(kept), { peer: a.name, count: 100 - kept }])
    expect(a.lost).toMatchObject(Array(100 - kept).fill({ peer: b.name, topic: 'x', reason: 'full' }))
  })

  test('dropped broadcasts are reported in a warning immediately, and on lost$ once their recipients are known', () => {
    const { cluster, a, b, join } = prepare()
    for (let i = 0; i < 10; i++) a.broadcast('x', kilobyte, { includeSelf: true })
    cluster.advanceBy(10)
    expect(a.diagnostics).toMatchObject([{ kind: 'messages-lost', count: 6 }])
    join()
    for (const { name, received } of [a, b]) {
      const count = a.lost.filter(({ peer }) => peer === name).length
      expect(count).toBeGreaterThanOrEqual(6)
      expect(received).toEqual([...Array<string>(10 - count).fill(kilobyte), { peer: a.name, count }])
    }
  })

  test('requests count toward maxUnackedBytes until they are canceled, and keep their order with messages', () => {
    const { cluster, a, b, join } = prepare()
    b.answer('ask', () => b.received.push('request'))
    a.send(b.name, 'x', 1)
    const large = a.request(b.name, 'ask', kilobyte.repeat(5)).subscribe()
    const refused = outcomeOf(a.request(b.name, 'ask'))
    cluster.advanceBy(10)
    large.unsubscribe()
    outcomeOf(a.request(b.name, 'ask'))
    a.send(b.name, 'x', 2)
    join()
    expect([refused, b.received]).toEqual([['OVERLOADED'], [1, 'request', 2]])
  })

  test('sendPaced waits, and loses nothing', async () => {
    const { cluster, a, b, join } = prepare()
    const onSent = jest.fn()
    const sending = numbers(100).map((i) => a.sendPaced(b.name, 'x', i).then(onSent))
    await advanceAsync(cluster, 20)
    expect(onSent).not.toHaveBeenCalled()
    join()
    await Promise.all(sending)
    expect(b.received).toEqual(numbers(100))
  })
})

describe('while a receiver waits for delayReady,', () => {
  const start = () => {
    const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 1 } })
    cluster.start('a')
    const a = attach(cluster, 'a')
    cluster.prepare('b', { seeds: ['a'] }).delayReady('startup', NEVER)
    cluster.run('b')
    const b = attach(cluster, 'b', { maxUnackedBytes: 4096 })
    cluster.advanceBy(5000)
    return { cluster, a, b }
  }

  test('it buffers at most maxUnackedBytes for late subscribers', () => {
    const { cluster, a, b } = start()
    const value = { text: `${kilobyte}🍇`, hash: Buffer.of(0, 255) }
    for (let i = 0; i < 10; i++) a.send(b.name, 'late', value)
    cluster.advanceBy(100)
    expect(outcomeOf(b.of$('late'))).toEqual(Array(4).fill({ peer: a.name, value }))
    expect(b.diagnostics).toMatchObject([{ kind: 'messages-missed' }])
  })

  test('requests that exceed maxUnackedBytes fail with OVERLOADED, and those that end make room', () => {
    const { cluster, a, b } = start()
    const ask = (): unknown[] => outcomeOf(a.request(b.name, 'late', kilobyte, { timeoutMs: 1000 }))
    const first = numbers(3).map(ask)
    cluster.advanceBy(2000)
    const second = ask()
    cluster.advanceBy(100)
    b.answer('late', (text: string) => text.length)
    cluster.advanceBy(100)
    expect([first, second]).toEqual([[['TIMEOUT'], ['TIMEOUT'], ['OVERLOADED']], [1000]])
  })
})

test("after a full queue, the receiver's warning names that cause and doesn't blame the network", () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
  for (let i = 0; i < 10; i++) a.send(b.name, 'x', kilobyte)
  cluster.advanceBy(1000)
  expect(b.diagnostics).toMatchObject([{ kind: 'messages-missed', count: 6 }])
  expect(b.diagnostics[0]!.message).toContain('queue was full')
  expect(b.diagnostics[0]!.message).not.toContain('could not reach')
})

test('lost$ emits once for each of 12,000 messages that are dropped in one turn [slow]', () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
  a.send(b.name, 'x', kilobyte.repeat(5))
  for (const i of numbers(12_000)) a.send(b.name, i % 3 === 0 ? 'x' : 'y', i)
  cluster.advanceBy(100)
  expect(['x', 'y'].map((topic) => a.lost.filter((lost) => lost.topic === topic).length)).toEqual([4000, 8000])
})

test('canceled requests leave the order and the gaps of the messages around them intact', () => {
  const { cluster, a, b } = startThree({ maxUnackedBytes: 4096 })
  cluster.advanceBy(15_000) // lets the connection close, so that nothing is written immediately
  const requests = [0, 1].map((i) => {
    a.send(b.name, 'x', i)
    return a.request(b.name, 'ask', kilobyte.repeat(2)).subscribe()
  })
  a.send(b.name, 'x', 'dropped')
  for (const request of requests) request.unsubscribe()
  a.broadcast('x', 2)
  cluster.advanceBy(1000)
  expect(b.received).toEqual([0, 1, { peer: a.name, count: 1 }, 2])
})

test('a node can send itself more than its loopback channel buffers', () => {
  const { cluster, a } = startThree()
  const text = kilobyte.repeat(400)
  for (const i of numbers(8)) a.send(a.name, 'x', [i, text])
  cluster.advanceBy(1)
  expect(a.received.map((value) => (value as [number])[0])).toEqual(numbers(8))
})

describe('the checks for room grow linearly with the number of concurrent', () => {
  type Nodes = ReturnType<typeof startThree>
  const row = kilobyte.repeat(16)

  test.each<[string, (nodes: Nodes) => unknown]>([
    ['sendPaced calls', ({ a, b }) => a.sendPaced(b.name, 'x', row)],
    ['broadcastPaced calls', ({ a }) => a.broadcastPaced('x', row)],
    ['generator streams', ({ a, b }) => b.stream<string>(a.name, 'rows').subscribe((value) => b.received.push(value))],
  ])('%s [slow]', async (_, call) => {
    const calls = 400
    const nodes = startThree({ maxUnackedBytes: 16 * 65_536 })
    nodes.a.answerStream('rows', async function* () {
      yield await Promise.resolve(row)
    })
    const isBusy = jest.spyOn(SendQueues.prototype, 'isBusy')
    const pending = numbers(calls).map(() => call(nodes))
    await advanceAsync(nodes.cluster, 500)
    await Promise.all(pending)
    const checks = isBusy.mock.calls.length
    isBusy.mockRestore()
    expect(nodes.b.received).toHaveLength(calls)
    // Rechecking every waiting call after each ack would take 80 or more checks per call.
    expect(checks).toBeLessThan(5 * calls)
  })
})
