import { type FrameConnection, ignored } from '../../../../src/gossip/network/channels/channel.js'
import { DirectDials } from '../../../../src/gossip/network/channels/direct-dials.js'
import { LoadAwareClock } from '../../../../src/gossip/network/channels/load-aware-clock.js'
import { SimulatedNetwork } from '../../../../src/tools/testing/simulated-network.js'
import { VirtualScheduler } from '../../../../src/tools/testing/virtual-scheduler.js'
import { testSessions } from '../transport/json-codec.js'

/** The dials of `a` to `b`, whose connections wait in `queue` until the test answers them. */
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
    scheduler.schedule(() => connection.prove(0)) // a connection in the queue of a kernel has no timeout
    queue.push(entry)
  })
  const clock = new LoadAwareClock({ awakeMs: () => scheduler.now(), roundTripMs: () => 0 }, scheduler)
  const peer = { at, isAlive: jest.fn(() => true), answered: jest.fn(), emptied: jest.fn() }
  const dials = new DirectDials({ connections: a.connections!, keyring: undefined, clock }, peer)

  /** `results` has the place in the queue of the connection that the attempt got, or its error. */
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
  const closed = (): boolean[] => queue.map(({ isClosed }) => isClosed)
  return { scheduler, network, peer, dials, queue, attempt, timeOut, answer, closed }
}

test('attempts at the same time each get a connection of their own', async () => {
  const { scheduler, attempt, answer, peer } = await make()
  const attempts = [attempt(), attempt()]
  scheduler.advanceBy(10)
  answer(1)
  expect(peer.emptied).not.toHaveBeenCalled()
  answer(0)
  expect(attempts.map(({ results }) => results)).toEqual([[1], [0]])
  expect(peer.emptied).toHaveBeenCalled()
})

test('an attempt takes over the place of one that has timed out', async () => {
  const { attempt, timeOut, answer, closed } = await make()
  timeOut(1)
  const { results, accepted } = attempt()
  expect(accepted).toHaveBeenCalled()
  answer(0)
  expect([results, closed()]).toEqual([[0], [false]])
})

test('further attempts wait for an overdue connection, and dial when it is answered', async () => {
  const { queue, attempt, timeOut, answer, scheduler } = await make()
  timeOut(1)
  const attempts = [attempt(), attempt(), attempt()]
  scheduler.advanceBy(1000)
  expect(queue).toHaveLength(1)
  for (const place of [0, 1, 2]) answer(place)
  expect(attempts.map(({ results }) => results)).toEqual([[0], [1], [2]])
})

test('a live peer gets further connections after 10, 20 and 40 s, and an answer closes the stuck ones', async () => {
  const { queue, attempt, timeOut, answer, closed } = await make()
  const queuedAfter = (attempts: number): number => {
    timeOut(attempts)
    return queue.length
  }
  expect([2, 1, 3, 1, 7, 1].map(queuedAfter)).toEqual([1, 2, 2, 3, 3, 4])
  const { results } = attempt()
  answer(2)
  expect([results, closed()]).toEqual([[2], [true, true, false, false]])
})

test('a failed peer gets one connection, which closes after 120 s', async () => {
  const { scheduler, peer, timeOut, closed } = await make()
  peer.isAlive.mockReturnValue(false)
  timeOut(23)
  expect(closed()).toEqual([false])
  scheduler.advanceBy(5010)
  expect(closed()).toEqual([true])
  expect(peer.emptied).toHaveBeenCalled()
})

test('an answer between two attempts serves the next one, in a later turn', async () => {
  const { scheduler, peer, attempt, timeOut, answer, closed } = await make()
  timeOut(1)
  answer(0)
  expect(peer.answered).toHaveBeenCalledTimes(1)
  scheduler.advanceBy(1900)
  const { results } = attempt()
  expect(results).toEqual([])
  scheduler.advanceBy(5000)
  expect([results, closed()]).toEqual([[0], [false]])
})

test('an answered connection that no attempt takes closes after 2 s', async () => {
  const { scheduler, timeOut, answer, closed } = await make()
  timeOut(1)
  answer(0)
  scheduler.advanceBy(2000)
  expect(closed()).toEqual([true])
})

test('an attempt does not get an answered connection that the peer has closed', async () => {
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

test('an attempt fails when the connection that it has taken over does', async () => {
  const { scheduler, queue, attempt, timeOut } = await make()
  timeOut(1)
  const { results } = attempt()
  queue[0]!.connection.destroy()
  scheduler.advanceBy(10)
  expect(results).toEqual(['the connection was reset'])
})

test('a connection that no machine has accepted ends with its attempt', async () => {
  const { network, peer, attempt } = await make()
  network.cut('a', 'b')
  attempt().giveUp()
  expect(peer.emptied).toHaveBeenCalled()
})

test('a node that stops keeps no connection beyond its last attempt', async () => {
  const { scheduler, dials, attempt, timeOut, closed } = await make()
  timeOut(1)
  const { giveUp } = attempt()
  dials.close()
  scheduler.advanceBy(10)
  expect(closed()).toEqual([false])
  giveUp()
  scheduler.advanceBy(10)
  expect(closed()).toEqual([true])
})
