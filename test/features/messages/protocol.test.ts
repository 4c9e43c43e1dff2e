// These tests write frames by hand, to mimic a newer or buggy version.
import { timer } from 'rxjs'
import { hostFor } from '../../../src/gossip/node/contract/host.js'
import { outcomeOf, startThree } from './simulated.js'

const ignored = { opened: () => {}, received: () => {}, drained: () => {}, closed: () => {} }

/** Starts three nodes, plus a fourth that opens raw channels to `a`. */
const startRawPeer = () => {
  const three = startThree()
  const { cluster, a } = three
  const gossip = cluster.start('d')
  const accept = () => ignored
  const channels = hostFor(gossip).openChannels({ service: 'messages', maxFrameBytes: 4096, accept })
  const { address } = cluster.gossip('a')
  const { endpointId } = cluster.gossip('a').namespace('messages').get('endpoint') as { endpointId: string }
  const hello = ['hello', 'raw', endpointId, 1, 'd', address.port]
  /** Writes the frames to a new channel. `replies` keeps collecting the replies. */
  const open = (...frames: readonly unknown[]) => {
    const replies: string[] = []
    const write = (frame: unknown): boolean => channel.write(Buffer.from(`${JSON.stringify(frame)}\0`))
    const channel = channels.connect(a.name, address, {
      ...ignored,
      opened: () => frames.forEach(write),
      received: (frame) => replies.push(String(frame).slice(1, -2)),
      closed: () => replies.push('closed'),
    })
    cluster.advanceBy(100)
    return { replies, write }
  }
  const connect = (...frames: readonly unknown[]): string[] => open(...frames).replies
  return { ...three, hello, open, connect }
}

test('a receiver acknowledges but skips unknown envelope kinds, and ignores unknown fields', async () => {
  const { a, hello, connect } = startRawPeer()
  const replies = connect(
    [[...hello, 'new']],
    [['message', 'x', { value: 1 }, 'new'], ['gift'], ['message', 'x', { value: 2 }]],
  )
  expect(a.received).toEqual([1, 2])
  expect(replies).toEqual(['["ack",0]', '["ack",3]'])
})

describe('the time until a frame is acknowledged', () => {
  const call = [['cancel', 1]]
  const message = [['message', 'x', {}]]
  const largeCall = [['next', 1, { value: 'x'.repeat(2048) }]]

  test.each([
    ['a call', 250, true, [call], [call]],
    ['a call whose sender does not accept late acks', 50, false, [call], [call]],
    ["a connection's first call", 50, true, [], [call]],
    ['a large call', 50, true, [call], [largeCall]],
    ['a message', 50, true, [call], [message]],
    ['a call followed by a message', 50, true, [call], [call, message]],
    ['a message followed by a call', 50, true, [call], [message, call]],
    ['a call followed by an empty frame', 50, true, [call], [call, []]],
  ])('for %s is %i ms', (_, delayMs, acceptsLateAcks, earlier, frames) => {
    const { cluster, hello, open } = startRawPeer()
    const { replies, write } = open([[...hello, acceptsLateAcks]], ...earlier)
    const before = replies.length
    const startMs = cluster.now()
    frames.forEach(write)
    cluster.runUntil(() => replies.length > before, 1000, 1)
    expect(cluster.now() - startMs - delayMs).toBeGreaterThanOrEqual(0)
    expect(cluster.now() - startMs - delayMs).toBeLessThanOrEqual(20)
  })
})

test("a sender's second connection closes its first, and resumes where the first left off", async () => {
  const { hello, connect } = startRawPeer()
  const first = connect([hello], [['message', 'x', { value: 1 }]])
  expect([connect([hello]), first.at(-1)]).toEqual([['["ack",1]'], 'closed'])
})

test('a receiver closes a connection whose hello has the wrong endpoint id or an outdated queue id', async () => {
  const { a, hello, connect } = startRawPeer()
  connect([hello])
  for (const stale of [hello.with(2, 'predecessor'), hello.with(3, 0)]) {
    expect(connect([stale], [['message', 'x', { value: 1 }]])).toEqual(['closed'])
  }
  expect(a.received).toEqual([])
})

test('a receiver closes a connection that sends no hello within 10 s', async () => {
  const { cluster, connect } = startRawPeer()
  const replies = connect()
  cluster.advanceBy(10_000)
  expect(replies).toEqual(['closed'])
})

test.each([[['message', 7]], [['skip', 0, 0, 0]], [['ack', 1]]])(
  "the invalid envelope %j closes its connection and is reported, but other messages aren't lost",
  async (invalid) => {
    const { cluster, a, hello, connect } = startRawPeer()
    const diagnostics = outcomeOf(cluster.gossip('a').diagnostics$)
    expect(connect([hello], [['message', 'x', { value: 1 }]], [invalid]).at(-1)).toBe('closed')
    expect(connect([hello], [['message', 'x', { value: 2 }]])[0]).toBe('["ack",1]')
    expect([a.received, diagnostics]).toMatchObject([[1, 2], [{ kind: 'refused-message' }]])
  },
)

test('a request ignores a response, error or reset forged by a third node [slow]', async () => {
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
