// The rules of the handshake, one message at a time. test/network/security runs them in whole clusters.
import { left, right } from 'fp-ts/lib/Either.js'
import { Subject } from 'rxjs'
import { Handshake } from '../../../src/api/security/handshake.js'
import type { Message, Sender } from '../../../src/core/protocol/message.js'
import type { Received } from '../../../src/network/transport/transport.js'
import { at, digestFrom, epochMs, refusalFrom, replyFrom, rumorFrom } from '../../support/messages.js'

const senderOf = (name: string): Sender => rumorFrom(name).sender
const [a, b] = [senderOf('a'), senderOf('b')]

/** The handshake of node `a`, which started at `epochMs`. */
const start = ({ isObserver = false } = {}) => {
  const peers = new Map([
    ['b:9000', { ...b, status: 'alive' }],
    ['failed:9000', { ...senderOf('failed'), status: 'failed' }],
    ['a:9000', { ...senderOf('predecessor'), address: a.address, status: 'alive' }],
  ])
  const time = { uptimeMs: 0 }
  const clock = () => ({ monotonicMs: 500 + time.uptimeMs, wallMs: epochMs + time.uptimeMs })
  const incoming = new Subject<Received>()
  const send = jest.fn()
  const node = { own: a, peers: { at: (address: string) => peers.get(address) } }
  const config = { settings: { cluster: 'test', isObserver } }
  const handshake = new Handshake({ received$: incoming, send }, node as never, config as never, clock)
  const passed: Received[] = []
  handshake.received$.subscribe((received) => passed.push(received))
  /** Returns the replies. */
  const receive = (content: Received['content']): Message[] => {
    const replies: Message[] = []
    incoming.next({ from: 'b:40000', content, reply: (message) => void replies.push(message) })
    return replies
  }
  return { handshake, time, send, passed, receive }
}

const digest = digestFrom('a', { to: 'b:9000' })
const refusalBy = (sender: Sender, exchange = 1) => right(refusalFrom('', { sender, reason: 'receiver', exchange }))

test.each([
  ['the given receiver', 'b', senderOf('c'), senderOf('c')],
  ['the known peer at the address by default', 'b', undefined, b],
  ['no receiver if the address is unknown', 'seed', undefined, undefined],
])('a sent message is addressed to %s', (_, host, given, receiver) => {
  const { handshake, send } = start()
  handshake.send(at(host), digest, given, 'new')
  expect(send.mock.calls).toEqual([[at(host), { ...digest, receiver }, 'new']])
})

test('the state machine receives all messages and errors except replays and handshake refusals', () => {
  const { receive, passed } = start()
  const messages: Message[] = [rumorFrom('b'), replyFrom('b', {}), refusalFrom('b', {})]
  const ordinary = [...messages.map(right), left({ kind: 'forged', detail: '' } as const)]
  for (const content of [left({ kind: 'possible-replay', detail: '' } as const), refusalBy(b), ...ordinary]) {
    expect(receive(content)).toEqual([])
  }
  expect(passed.map(({ content }) => content)).toEqual(ordinary)
})

describe('a digest that is refused for its receiver', () => {
  test.each([
    ['the intended peer at a new address', 1, b, { ...b, address: at('moved') }],
    ['another node at the dialled address', 1, b, { ...b, name: 'successor' }],
    ['any node behind a seed', 1, undefined, senderOf('c')],
    ['an unrelated node', 0, b, senderOf('c')],
  ])('by %s is repeated %i times', (_, times, intended, refuser) => {
    const { handshake, receive } = start()
    handshake.send(at('b'), digest, intended, undefined)
    expect(receive(refusalBy(refuser))).toEqual(Array(times).fill({ ...digest, receiver: refuser }))
  })

  test('is repeated at most three times', () => {
    const { handshake, receive } = start()
    handshake.send(at('b'), digest, b, undefined)
    expect([1, 2, 3, 4].map(() => receive(refusalBy(b)).length)).toEqual([1, 1, 1, 0])
  })

  test.each([
    [1, 19_999],
    [0, 20_000],
  ])('is repeated %i times after %i ms', (times, uptimeMs) => {
    const { handshake, receive, time } = start()
    handshake.send(at('b'), digest, b, undefined)
    time.uptimeMs = uptimeMs
    expect(receive(refusalBy(b))).toHaveLength(times)
  })

  test.each<[number, string, Message]>([
    [0, 'its reply', replyFrom('b', {})],
    [0, 'a refusal for another reason', refusalFrom('b', { exchange: 1 })],
    [1, "a peer's digest with the same exchange number", digestFrom('b', {})],
  ])('is repeated %i times after %s', (times, _, message) => {
    const { handshake, receive } = start()
    handshake.send(at('b'), digest, b, undefined)
    receive(right(message))
    expect(receive(refusalBy(b))).toHaveLength(times)
  })
})

test('a refused message that is not a digest is not repeated', () => {
  const { handshake, receive } = start()
  handshake.send(at('b'), replyFrom('a', {}), b, undefined)
  expect(receive(refusalBy(b))).toEqual([])
})

describe('a digest for another receiver', () => {
  const misaddressed = (to: string, sentWallMs = epochMs): Received['content'] =>
    left({ kind: 'possible-replay', detail: '', misaddressed: { digest: digestFrom('b', { to }), sentWallMs } })
  const refusal = { ...refusalFrom('a', { reason: 'receiver', exchange: 1 }), receiver: b }

  test.each(['a:9000', 'seed:9000', 'failed:9000'])('that was sent to %s is refused on its connection', (to) => {
    const { receive, send, time } = start()
    time.uptimeMs = 5000
    expect(receive(misaddressed(to))).toEqual([refusal])
    expect(send).not.toHaveBeenCalled()
  })

  test('gets no answer if it was sent to the address of a live peer', () => {
    expect(start().receive(misaddressed('b:9000'))).toEqual([])
  })

  test('gets no answer from an observer', () => {
    expect(start({ isObserver: true }).receive(misaddressed('a:9000'))).toEqual([])
  })

  test("that is older than the node is refused at the sender's advertised address, once a second", () => {
    const { receive, send, time } = start()
    for (const uptimeMs of [5000, 5999, 6001]) {
      time.uptimeMs = uptimeMs
      expect(receive(misaddressed('a:9000', epochMs - 1))).toEqual([])
    }
    expect(send.mock.calls).toEqual(Array(2).fill([b.address, refusal]))
  })
})
