import type { Address } from '../../core/lib/address.js'
import type { Received } from '../../network/transport/transport.js'
import { largest, numbered, receiverRefusal } from './messages.js'
import { expectThat, type Fixture } from './fixture.js'

type Check = (fixture: Fixture) => Promise<void>

const sameSet = (some: readonly string[], others: readonly string[]): boolean =>
  some.length === others.length && [...some].sort().join('\n') === [...others].sort().join('\n')

const wholeMessages: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const sent = Array.from({ length: 50 }, (_, i) => numbered(i, i % 7))
  for (const message of sent) a.transport.send(b.address, message)
  await fixture.until('50 messages arrive', () => b.received.length >= sent.length)
  expectThat(
    sameSet(
      fixture.texts(b.received),
      sent.map((message) => fixture.text(message)),
    ),
    `what arrived is not what was sent: ${fixture.texts(b.received).slice(0, 3).join(' ')} ...`,
  )
}

const bothDirections: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  a.transport.send(b.address, numbered(1))
  b.transport.send(a.address, numbered(2))
  await fixture.until('one message each', () => a.received.length === 1 && b.received.length === 1)
  expectThat(fixture.texts(b.received)[0] === fixture.text(numbered(1)), 'b received the wrong message')
  expectThat(fixture.texts(a.received)[0] === fixture.text(numbered(2)), 'a received the wrong message')
}

const repliesTheWayItCame: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const answers = [fixture.text(numbered(1)), fixture.text(numbered(2))]
  const answer = (received: Received): void => {
    const step = answers.indexOf(fixture.texts([received])[0] ?? '')
    if (step !== -1) received.reply(numbered(step + 2))
  }
  fixture.on(b.transport.received$, answer)
  fixture.on(a.transport.received$, answer)
  a.transport.send(b.address, numbered(1))
  await fixture.until('an answer, and an answer to the answer', () => a.received.length >= 1 && b.received.length >= 2)
  expectThat(fixture.texts(a.received)[0] === fixture.text(numbered(2)), 'the answer is another message')
  expectThat(fixture.texts(b.received)[1] === fixture.text(numbered(3)), 'the answer to the answer is another message')
}

/** With keys, the codec refuses the first message. The route must stay open for the other four. */
const handshake: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const answers = [receiverRefusal, numbered(1), numbered(2), numbered(3)]
  const answer = ({ reply }: Received): void => {
    const next = answers.shift()
    if (next !== undefined) reply(next)
  }
  fixture.on(a.transport.received$, answer)
  fixture.on(b.transport.received$, answer)
  a.transport.send(b.address, { ...numbered(1), receiver: undefined }, 'new')
  await fixture.until('five messages go back and forth', () => b.received.length === 3)
  expectThat(fixture.texts(b.received)[2] === fixture.text(numbered(3)), 'the last answer is another message')
}

const largestMessage: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const message = largest(fixture.codec, 1)
  fixture.on(b.transport.received$, ({ reply }) => reply(message))
  a.transport.send(b.address, message)
  await fixture.until('the largest message goes there and back', () => a.received.length === 1)
  expectThat(fixture.texts(a.received)[0] === fixture.text(message), 'the largest message arrived changed')
}

const over =
  (bind: Address): Check =>
  async (fixture) => {
    const a = await fixture.endpoint(bind)
    const b = await fixture.endpoint(bind)
    fixture.on(b.transport.received$, ({ reply }) => reply(numbered(2)))
    a.transport.send(b.address, numbered(1))
    await fixture.until('the answer arrives', () => a.received.length === 1)
    const from = b.received[0]?.from ?? ''
    expectThat(/^(\[[^\]]+\]|[^:]+):\d+$/.test(from), `'from' is not host:port but '${from}'`)
  }

const hotStream: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  a.transport.send(b.address, numbered(1))
  await fixture.until('the first message arrives', () => b.received.length === 1)
  const late: Received[] = []
  fixture.on(b.transport.received$, (received) => late.push(received))
  a.transport.send(b.address, numbered(2))
  await fixture.until('the second message arrives', () => b.received.length === 2 && late.length > 0)
  expectThat(fixture.texts(late)[0] === fixture.text(numbered(2)), 'a late subscriber received an earlier message')
}

const toItself: Check = async (fixture) => {
  const a = await fixture.endpoint()
  a.transport.send(a.address, numbered(1))
  await fixture.until('a message to oneself arrives', () => a.received.length === 1)
}

/** Checks of message delivery. */
export const deliveryChecks = (bindIpv6?: Address, bindName?: Address): readonly (readonly [string, Check])[] => [
  ['delivers whole messages, each once, in any order', wholeMessages],
  ['delivers in both directions', bothDirections],
  ['delivers replies to the sender', repliesTheWayItCame],
  ['carries a handshake and an exchange over one new route', handshake],
  ['carries the largest message the codec allows', largestMessage],
  ['does not replay messages to a late subscriber', hotStream],
  ['delivers to itself', toItself],
  ...(bindIpv6 === undefined ? [] : [['works over IPv6', over(bindIpv6)] as const]),
  ...(bindName === undefined ? [] : [['works with a host name', over(bindName)] as const]),
]
