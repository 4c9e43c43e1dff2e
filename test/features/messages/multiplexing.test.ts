import { SimulatedCluster } from 'grapevine-rx/testing'
import { hostFor } from '../../../src/gossip/node/contract/host.js'
import { ignored } from '../../../src/gossip/network/channels/channel.js'
import { multiplexerService } from '../../../src/gossip/network/channels/multiplexer.js'
import { attach, silenceDials } from './simulated.js'

/** Opens two namespaces and sends 0 from `a` to `b` in each. `dials` lists the connections that `a` opens. */
const startTwoNamespaces = () => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1, bytesPerSecond: 1e6 } })
  cluster.startMany(['a', 'b'])
  const dials: { isSilent: boolean }[] = []
  silenceDials(cluster, 'a', () => {
    const dial = { isSilent: false }
    dials.push(dial)
    return () => dial.isSilent
  })
  const open = (namespace: string) => {
    const sender = attach(cluster, 'a', { namespace })
    const { name, received, close } = attach(cluster, 'b', { namespace })
    const send = (value: unknown): void => sender.send(name, 'x', value)
    send(0)
    cluster.advanceBy(500)
    return { send, received, close }
  }
  return { cluster, dials, one: open('one'), other: open('other') }
}

test('namespaces share one connection, which stays open when one of them closes', () => {
  const { cluster, dials, one, other } = startTwoNamespaces()
  void one.close()
  cluster.advanceBy(500)
  other.send(1)
  cluster.advanceBy(10)
  expect([one.received, other.received]).toEqual([[0], [0, 1]])
  expect(dials).toHaveLength(1)
})

test("a large message gets its own connection, stays in order, and doesn't delay other namespaces", () => {
  const { cluster, dials, one, other } = startTwoNamespaces()
  const large = 'x'.repeat(200_000)
  for (const value of [1, large, 2]) one.send(value)
  cluster.advanceBy(20)
  other.send(1)
  cluster.advanceBy(50)
  expect([one.received, other.received]).toEqual([
    [0, 1],
    [0, 1],
  ])
  cluster.advanceBy(500)
  expect(one.received).toEqual([0, 1, large, 2])
  expect(dials).toHaveLength(2)
})

test('namespaces replace a stalled connection with a single new one, without losing messages', () => {
  const { cluster, dials, one, other } = startTwoNamespaces()
  dials[0]!.isSilent = true
  for (const { send, received } of [one, other]) {
    send(1)
    cluster.advanceBy(3500)
    expect(received).toEqual([0, 1])
  }
  expect(dials).toHaveLength(2)
})

test('an idle namespace reuses the shared connection, which closes once all namespaces are idle', () => {
  const { cluster, dials, one, other } = startTwoNamespaces()
  for (const { send } of [other, one]) {
    cluster.advanceBy(6000)
    send(1)
  }
  cluster.advanceBy(12_000)
  expect(dials).toHaveLength(1)
  one.send(2)
  cluster.advanceBy(100)
  expect(dials).toHaveLength(2)
  expect(one.received).toEqual([0, 1, 2])
})

test.each([
  ['closes a channel for an unknown service', ['\0\0\0\0\x07unknown'], ['0200000007']],
  ['ignores frames for a closed channel', ['\x01\0\0\0\x07data', '\x02\0\0\0\x07'], []],
  [
    'rejects a second channel for the same service',
    ['\0\0\0\0\x01messages:one', '\0\0\0\0\x02messages:one'],
    ['closed'],
  ],
  ['rejects a frame without a header', ['\x01'], ['closed']],
  ['rejects a frame of an unknown kind', ['\x03\0\0\0\x01'], ['closed']],
])('the accepting side of a shared connection %s', (_, frames, expected) => {
  const cluster = new SimulatedCluster()
  const dialler = cluster.start('a')
  const { name, address } = cluster.start('b')
  attach(cluster, 'b', { namespace: 'one' })
  const service = { service: multiplexerService, maxFrameBytes: 100, accept: () => ignored }
  const events: string[] = []
  const channel = hostFor(dialler)
    .openChannels(service)
    .connect(name, address, {
      ...ignored,
      opened: () => frames.forEach((frame) => channel.write(Buffer.from(frame))),
      received: (frame) => events.push(frame.toString('hex')),
      closed: () => events.push('closed'),
    })
  cluster.advanceBy(200)
  expect(events).toEqual(expected)
})
