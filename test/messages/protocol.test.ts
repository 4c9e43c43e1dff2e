// A member writes frames by hand, as a later or a faulty version would.
import type { SimulatedClusterOptions } from 'grapevine-rx/testing'
import { timer } from 'rxjs'
import { openChannels } from '../../src/api/channels.js'
import { GossipInstance } from '../../src/api/gossip.js'
import { outcomeOf, startThree } from './simulated.js'

const ignored = { opened: () => {}, received: () => {}, drained: () => {}, closed: () => {} }

/** Three nodes, and a fourth that opens raw channels to `a`. */
const startRawPeer = async (clusterOptions?: SimulatedClusterOptions) => {
  const three = await startThree({}, clusterOptions)
  const { cluster, a } = three
  const gossip = cluster.start('d')
  if (!(gossip instanceof GossipInstance)) throw new Error('a simulated node is a GossipInstance')
  const accept = jest.fn(() => ignored)
  const channels = await openChannels(gossip, { service: 'messages', maxFrameBytes: 4096, accept })
  const { address } = cluster.gossip('a')
  const hello = ['hello', 'raw', cluster.gossip('a').namespace('messages').get('endpoint'), 1, 'd', address.port]
  /** Writes the frames on a new channel. Returns the replies, which continue to arrive. */
  const connect = (...frames: readonly unknown[]): string[] => {
    const replies: string[] = []
    const channel = channels.connect(a.name, address, {
      ...ignored,
      opened: () => frames.forEach((frame) => channel.write(Buffer.from(`${JSON.stringify(frame)}\0`))),
      received: (frame) => replies.push(String(frame).slice(1, -2)),
      closed: () => replies.push('closed'),
    })
    cluster.advanceBy(100)
    return replies
  }
  return { ...three, hello, connect, accept }
}

test('a receiver skips and confirms unknown kinds, and ignores unknown fields', async () => {
  const { a, hello, connect } = await startRawPeer()
  const replies = connect([[...hello, 'new']], [['message', 'x', [1], 'new'], ['gift'], ['message', 'x', [2]]])
  expect(a.received).toEqual([1, 2])
  expect(replies).toEqual(['["confirm",0]', '["confirm",3]'])
})

test('a second connection of a sender ends the first, and resumes after its messages', async () => {
  const { hello, connect } = await startRawPeer()
  const first = connect([hello], [['message', 'x', [1]]])
  expect([connect([hello]), first.at(-1)]).toEqual([['["confirm",1]'], 'closed'])
})

test('a receiver refuses a hello for another endpoint, or from an earlier queue', async () => {
  const { a, hello, connect } = await startRawPeer()
  connect([hello])
  for (const stale of [hello.with(2, 'predecessor'), hello.with(3, 0)]) {
    expect(connect([stale], [['message', 'x', [1]]])).toEqual(['closed'])
  }
  expect(a.received).toEqual([])
})

test('a receiver closes a connection without a hello after 10 s', async () => {
  const { cluster, connect } = await startRawPeer()
  const replies = connect()
  cluster.advanceBy(10_000)
  expect(replies).toEqual(['closed'])
})

test.each([[['message', 7]], [['skip', 0, 0]], [['confirm', 1]]])(
  'the invalid envelope %j closes its connection, is reported, and loses nothing else',
  async (invalid) => {
    const { cluster, a, hello, connect } = await startRawPeer()
    const diagnostics = outcomeOf(cluster.gossip('a').diagnostics$)
    expect(connect([hello], [['message', 'x', [1]]], [invalid]).at(-1)).toBe('closed')
    expect(connect([hello], [['message', 'x', [2]]])[0]).toBe('["confirm",1]')
    expect([a.received, diagnostics]).toMatchObject([[1, 2], [{ kind: 'refused-message' }]])
  },
)

test('a request ignores the answer, the error and the reset of a third node', async () => {
  const { cluster, a, b, hello, connect } = await startRawPeer()
  b.answer('slow', () => timer(1000, cluster.scheduler))
  const outcome = outcomeOf(a.request(b.name, 'slow'))
  connect(
    [hello],
    [
      ['next', 1, ['forged']],
      ['error', 1, 'GONE', ''],
      ['reset', 1],
    ],
  )
  cluster.advanceBy(1000)
  expect(outcome).toEqual([0])
})

test('the inbox and the outbox drop what they know of an endpoint that ended 10 minutes ago', async () => {
  const tuning = { roundIntervalMs: 30_000, heartbeatIntervalMs: 30_000 }
  const { cluster, a, hello, connect, accept } = await startRawPeer({ options: { tuning } })
  const publish = (endpointId: string): void => {
    cluster.gossip('d').namespace('messages').set('endpoint', endpointId)
    cluster.advanceBy(1000)
  }
  const exchangeAs = (endpointId: string): void => {
    publish(endpointId)
    connect([hello.with(1, endpointId)], [['message', 'x', [endpointId]]])
    a.broadcast('x', 1)
    cluster.resetConnections('d')
  }
  exchangeAs('old')
  exchangeAs('recent')
  cluster.advanceBy(600_000)
  publish('current')

  // The inbox confirms the messages that it remembers. The outbox dials an endpoint that it remembers, to report a gap.
  const returnAs = (endpointId: string) => {
    accept.mockClear()
    publish(endpointId)
    return { isDialled: accept.mock.calls.length > 0, reply: connect([hello.with(1, endpointId)])[0] }
  }
  expect(returnAs('old')).toEqual({ isDialled: false, reply: '["confirm",0]' })
  expect(returnAs('recent')).toEqual({ isDialled: true, reply: '["confirm",1]' })
})
