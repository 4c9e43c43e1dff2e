// A member writes frames by hand, as a later or a faulty version would.
import { timer } from 'rxjs'
import { hostFor } from '../../../src/gossip/node/contract/host.js'
import { outcomeOf, startThree } from './simulated.js'

const ignored = { opened: () => {}, received: () => {}, drained: () => {}, closed: () => {} }

/** Three nodes, and a fourth that opens raw channels to `a`. */
const startRawPeer = () => {
  const three = startThree()
  const { cluster, a } = three
  const gossip = cluster.start('d')
  const accept = () => ignored
  const channels = hostFor(gossip).openChannels({ service: 'messages', maxFrameBytes: 4096, accept })
  const { address } = cluster.gossip('a')
  const { endpointId } = cluster.gossip('a').namespace('messages').get('endpoint') as { endpointId: string }
  const hello = ['hello', 'raw', endpointId, 1, 'd', address.port]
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
  return { ...three, hello, connect }
}

test('a receiver skips and acknowledges unknown kinds, and ignores unknown fields', async () => {
  const { a, hello, connect } = startRawPeer()
  const replies = connect(
    [[...hello, 'new']],
    [['message', 'x', { value: 1 }, 'new'], ['gift'], ['message', 'x', { value: 2 }]],
  )
  expect(a.received).toEqual([1, 2])
  expect(replies).toEqual(['["ack",0]', '["ack",3]'])
})

test('a second connection of a sender ends the first, and resumes after its messages', async () => {
  const { hello, connect } = startRawPeer()
  const first = connect([hello], [['message', 'x', { value: 1 }]])
  expect([connect([hello]), first.at(-1)]).toEqual([['["ack",1]'], 'closed'])
})

test('a receiver refuses a hello for another endpoint, or from an earlier queue', async () => {
  const { a, hello, connect } = startRawPeer()
  connect([hello])
  for (const stale of [hello.with(2, 'predecessor'), hello.with(3, 0)]) {
    expect(connect([stale], [['message', 'x', { value: 1 }]])).toEqual(['closed'])
  }
  expect(a.received).toEqual([])
})

test('a receiver closes a connection without a hello after 10 s', async () => {
  const { cluster, connect } = startRawPeer()
  const replies = connect()
  cluster.advanceBy(10_000)
  expect(replies).toEqual(['closed'])
})

test.each([[['message', 7]], [['skip', 0, 0, 0]], [['ack', 1]]])(
  'the invalid envelope %j closes its connection, is reported, and loses nothing else',
  async (invalid) => {
    const { cluster, a, hello, connect } = startRawPeer()
    const diagnostics = outcomeOf(cluster.gossip('a').diagnostics$)
    expect(connect([hello], [['message', 'x', { value: 1 }]], [invalid]).at(-1)).toBe('closed')
    expect(connect([hello], [['message', 'x', { value: 2 }]])[0]).toBe('["ack",1]')
    expect([a.received, diagnostics]).toMatchObject([[1, 2], [{ kind: 'refused-message' }]])
  },
)

test('a request ignores the answer, the error and the reset of a third node [slow]', async () => {
  const { cluster, a, b, hello, connect } = startRawPeer()
  b.answer('slow', () => timer(1000, cluster.scheduler))
  const outcome = outcomeOf(a.request(b.name, 'slow'))
  connect(
    [hello],
    [
      ['next', 1, { value: 'forged' }],
      ['error', 1, 'UNAVAILABLE', '', false, {}],
      ['reset', 1],
    ],
  )
  cluster.advanceBy(1000)
  expect(outcome).toEqual([0])
})
