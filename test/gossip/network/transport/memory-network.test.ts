import { VirtualTimeScheduler } from 'rxjs'
import { BindError } from '../../../../src/lib/errors.js'
import { SimulatedNetwork } from '../../../../src/tools/testing/simulated-network.js'
import type { Received, TransportProblem } from '../../../../src/gossip/network/transport/transport.js'
import { testSessions } from './json-codec.js'
import { message } from './messages.js'

const bind = { host: '10.0.0.1', port: 9000 }

test('SimulatedNetwork delivers messages in virtual time, after the handshake and the link latency', async () => {
  const scheduler = new VirtualTimeScheduler()
  const network = new SimulatedNetwork({ scheduler, link: { latencyMs: 5 } })
  const a = network.transport()
  const b = network.transport()
  await a.listen(testSessions(), bind)
  const to = await b.listen(testSessions(), { host: '10.0.0.2', port: 9000 })
  const arrivals: number[] = []
  b.received$.subscribe(({ reply }) => {
    arrivals.push(scheduler.now())
    reply(message(2))
  })
  a.received$.subscribe(() => arrivals.push(scheduler.now()))
  a.send(to, message(1))
  scheduler.flush()
  expect(arrivals).toEqual([15, 20])
})

test('SimulatedNetwork delivers the same object that was sent, unless "encode" is set', async () => {
  for (const encode of [false, true]) {
    const scheduler = new VirtualTimeScheduler()
    const network = new SimulatedNetwork({ scheduler, encode })
    const a = network.transport()
    const address = await a.listen(testSessions(), bind)
    const received: Received[] = []
    a.received$.subscribe((told) => received.push(told))
    const sent = message(1)
    a.send(address, sent)
    scheduler.flush()
    const content = received[0]!.content
    expect('right' in content && content.right).toEqual(sent)
    expect('right' in content && content.right === sent).toBe(!encode)
  }
})

test('SimulatedNetworks are isolated from each other, and a wildcard listener is reachable at any host', async () => {
  const scheduler = new VirtualTimeScheduler()
  const one = new SimulatedNetwork({ scheduler })
  const a = one.transport()
  const b = one.transport()
  const outsider = new SimulatedNetwork({ scheduler }).transport()
  await a.listen(testSessions(), bind)
  await b.listen(testSessions(), { host: '0.0.0.0', port: 9001 })
  await outsider.listen(testSessions(), { host: '10.0.0.9', port: 9002 })
  const received: Received[] = []
  const problems: TransportProblem[] = []
  b.received$.subscribe((told) => received.push(told))
  a.problems$.subscribe((told) => problems.push(told))
  a.send({ host: '10.0.0.7', port: 9001 }, message(1))
  a.send({ host: '10.0.0.9', port: 9002 }, message(2))
  scheduler.flush()
  expect(received).toMatchObject([{ from: '10.0.0.1:9000' }])
  expect(problems).toMatchObject([
    { kind: 'unreachable', address: '10.0.0.9:9002', refused: true },
    // The listener closes the idle connection after two minutes.
    { kind: 'disconnected', address: '10.0.0.7:9001' },
  ])
  await expect(one.transport().listen(testSessions(), { host: '10.0.0.7', port: 9001 })).rejects.toThrow(BindError)
})
