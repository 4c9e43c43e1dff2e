import { type FrameConnection, ignored } from '../../../../src/gossip/network/channels/channel.js'
import { DirectDials } from '../../../../src/gossip/network/channels/direct-dials.js'
import { LoadAwareClock } from '../../../../src/gossip/network/channels/load-aware-clock.js'
import { SimulatedNetwork } from '../../../../src/tools/testing/simulated-network.js'
import { VirtualScheduler } from '../../../../src/tools/testing/virtual-scheduler.js'
import { testSessions } from '../transport/json-codec.js'

/**
 * Creates the `DirectDials` from `a` to `b`. Its connections wait in `queue`, which stands in for `b`'s accept queue,
 * until the test answers them.
 */
const make = async () => {
  const scheduler = new VirtualScheduler()
  const network = new SimulatedNetwork({ scheduler, link: { latencyMs: 1 } })
  const a = network.transport()
  const b = network.transport()
  a.bind(testSessions(), { host: 'a', port: 7000 })
  const at = b.bind(testSessions(), { host: 'b', port: 7000 })
  const queue: { readonly connection: FrameConnection; salt?: Buffer; isClosed: boolean }[] = []
  await b.connections!.listen((connection) => {
    const entry: (typeof queue)[number] = { connection, isClosed: false }
    const received = (salt: Buffer) => Object.assign(entry, { salt })
    connection.events = { ...ignored, received, closed: () => Object.assign(entry, { isClosed: true }) }
    scheduler.schedule(() => connection.prove(0)) // connections in the kernel's accept queue don't time out
    queue.push(entry)
  })
  const clock = new LoadAwareClock({ awakeMs: () => scheduler.now(), roundTripMs: () => 0 }, scheduler)
  const peer = { at, aliveSinceMs: jest.fn((): number | undefined => 0), answered: jest.fn(), emptied: jest.fn() }
  const dials = new DirectDials({ connections: a.connections!, keyring: undefined, clock }, peer)

  /** Starts an attempt. `results` receives the queue index of the connection that it gets, or its error message. */
  const attempt = () => {
    const results: (number | string)[] = []
    const accepted = jest.fn()
    const waiting = dials.answer$(accepted).subscribe({
      next: ({ records }) => results.push(queue.findIndex(({ salt }) => salt?.equals(records.saltRecord))),
      error: (error: unknown) => results.push((error as Error).message),
    })
    return { results, accepted, giveUp: () => waiting.unsubscribe() }
  }
  const timeOut = (attempts: number): void => {
    for (let i = 0; i < attempts; i++) {
      const { giveUp } = attempt()
      scheduler.advanceBy(5000)
      giveUp()
    }
  }
  const answer = (place: number): void => {
    queue[place]!.connection.write(Buffer.from('salt'))
    scheduler.advanceBy(10)
  }
  /** Returns the state of each connection in `queue`, oldest first. */
  const states = () => queue.map(({ isClosed }) => (isClosed ? 'closed' : 'open'))
  return { scheduler, network, peer, dials, queue, attempt, timeOut, answer, states }
}

test('DirectDials gives each concurrent attempt its own connection', async () => {
  const { scheduler, attempt, answer, peer } = await make()
  const attempts = [attempt(), attempt()]
  scheduler.advanceBy(10)
  answer(1)
  expect(peer.emptied).not.toHaveBeenCalled()
  answer(0)
  expect(attempts.map(({ results }) => ({ gotConnection: results }))).toEqual([
    { gotConnection: [1] },
    { gotConnection: [0] },
  ])
  expect(peer.emptied).toHaveBeenCalled()
})

test('a dial attempt reuses the queued connection of an attempt that timed out', async () => {
  const { attempt, timeOut, answer, states } = await make()
  timeOut(1)
  const { results, accepted } = attempt()
  expect(accepted).toHaveBeenCalled()
  answer(0)
  expect({ gotConnection: results, states: states() }).toEqual({ gotConnection: [0], states: ['open'] })
})

test('while a connection is overdue, new dial attempts wait for the peer to answer it before they dial', async () => {
  const { queue, attempt, timeOut, answer, scheduler } = await make()
  timeOut(1)
  const attempts = [attempt(), attempt(), attempt()]
  scheduler.advanceBy(1000)
  expect(queue).toHaveLength(1)
  for (const place of [0, 1, 2]) answer(place)
  expect(attempts.map(({ results }) => ({ gotConnection: results }))).toEqual([
    { gotConnection: [0] },
    { gotConnection: [1] },
    { gotConnection: [2] },
  ])
})

test('DirectDials redials a live peer after 10, 20 and 40 s, and closes older connections once one is answered', async () => {
  const { scheduler, queue, attempt, timeOut, answer, states } = await make()
  const queuedAfter = (attempts: number) => {
    timeOut(attempts)
    return { elapsedS: scheduler.now() / 1000, queued: queue.length }
  }
  // Each attempt times out after 5 s, so the redials happen at 10, 30 and 70 s.
  expect([2, 1, 3, 1, 7, 1].map(queuedAfter)).toEqual([
    { elapsedS: 10, queued: 1 },
    { elapsedS: 15, queued: 2 },
    { elapsedS: 30, queued: 2 },
    { elapsedS: 35, queued: 3 },
    { elapsedS: 70, queued: 3 },
    { elapsedS: 75, queued: 4 },
  ])
  const { results } = attempt()
  answer(2)
  expect({ gotConnection: results, states: states() }).toEqual({
    gotConnection: [2],
    states: ['closed', 'closed', 'open', 'open'],
  })
})

test('DirectDials opens only one connection to a failed peer, and closes it after 120 s', async () => {
  const { scheduler, peer, timeOut, states } = await make()
  peer.aliveSinceMs.mockReturnValue(undefined)
  timeOut(23)
  expect(states()).toEqual(['open'])
  scheduler.advanceBy(5010)
  expect(states()).toEqual(['closed'])
  expect(peer.emptied).toHaveBeenCalled()
})

test('DirectDials redials at once, but only once, when the peer has recovered or restarted', async () => {
  const { scheduler, peer, attempt, timeOut, answer, states } = await make()
  timeOut(1)
  peer.aliveSinceMs.mockReturnValue(scheduler.now())
  timeOut(1)
  const { results } = attempt()
  scheduler.advanceBy(10)
  answer(1)
  expect({ gotConnection: results, states: states() }).toEqual({ gotConnection: [1], states: ['closed', 'open'] })
})

test('if the peer answers a connection between two dial attempts, the next attempt gets it asynchronously', async () => {
  const { scheduler, peer, attempt, timeOut, answer, states } = await make()
  timeOut(1)
  answer(0)
  expect(peer.answered).toHaveBeenCalledTimes(1)
  scheduler.advanceBy(1900)
  const { results } = attempt()
  expect(results).toEqual([])
  scheduler.advanceBy(5000)
  expect({ gotConnection: results, states: states() }).toEqual({ gotConnection: [0], states: ['open'] })
})

test('DirectDials closes an answered connection that no attempt claims within 2 s', async () => {
  const { scheduler, timeOut, answer, states } = await make()
  timeOut(1)
  answer(0)
  scheduler.advanceBy(2000)
  expect(states()).toEqual(['closed'])
})

test("a dial attempt isn't given an answered connection that the peer has since closed", async () => {
  const { scheduler, queue, attempt, timeOut, answer } = await make()
  timeOut(1)
  queue[0]!.connection.write(Buffer.from('salt'))
  queue[0]!.connection.end()
  scheduler.advanceBy(10)
  const { results } = attempt()
  scheduler.advanceBy(10)
  answer(1)
  expect(results).toEqual([1])
})

test('a dial attempt fails if the queued connection that it reuses is reset', async () => {
  const { scheduler, queue, attempt, timeOut } = await make()
  timeOut(1)
  const { results } = attempt()
  queue[0]!.connection.destroy()
  scheduler.advanceBy(10)
  expect(results).toEqual(['the connection was reset'])
})

test("DirectDials cancels a connection that hasn't been accepted when its attempt gives up", async () => {
  const { network, peer, attempt } = await make()
  network.cut('a', 'b')
  attempt().giveUp()
  expect(peer.emptied).toHaveBeenCalled()
})

test('after close(), DirectDials closes its connection as soon as the last attempt gives up', async () => {
  const { scheduler, dials, attempt, timeOut, states } = await make()
  timeOut(1)
  const { giveUp } = attempt()
  dials.close()
  scheduler.advanceBy(10)
  expect(states()).toEqual(['open'])
  giveUp()
  scheduler.advanceBy(10)
  expect(states()).toEqual(['closed'])
})
