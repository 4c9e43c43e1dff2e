import { filter, interval } from 'rxjs'
import { BindError } from '../../lib/errors.js'
import { numbered } from './messages.js'
import { expectThat, type Fixture } from './fixture.js'

type Check = (fixture: Fixture) => Promise<void>

const rejection = (promise: Promise<unknown>): Promise<unknown> =>
  promise.then(
    () => undefined,
    (error: unknown) => error ?? new Error('rejected with nothing'),
  )

const freePort: Check = async (fixture) => {
  const a = await fixture.endpoint({ ...fixture.harness.bind, port: 0 })
  const b = await fixture.endpoint({ ...fixture.harness.bind, port: 0 })
  expectThat(a.address.port > 0 && b.address.port > 0, 'port 0 did not become a real one')
  expectThat(a.address.port !== b.address.port, 'two transports were given the same port')
}

const bindConflict: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const error = await rejection(fixture.create().listen(fixture.codec, a.address))
  expectThat(error instanceof BindError, `an address bound twice must reject with a BindError, not ${String(error)}`)
  expectThat(error.message.includes(String(a.address.port)), `the BindError does not name the port: ${error.message}`)
}

const listenTwice: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const error = await rejection(a.transport.listen(fixture.codec, fixture.harness.bind))
  expectThat(error instanceof BindError, `listening twice must reject with a BindError, not ${String(error)}`)
}

const toNobody: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const gone = await fixture.endpoint()
  await gone.transport.close()
  a.transport.send(gone.address, numbered(1))
  if (fixture.harness.noticesUnreachable ?? true) {
    await fixture.until('a problem is reported', () => a.problems.length > 0)
    expectThat(a.problems[0]?.kind === 'unreachable', `the problem is not 'unreachable' but ${a.problems[0]?.kind}`)
    expectThat(a.problems[0].outbound, 'the problem is not marked as outbound')
  }
  const b = await fixture.endpoint()
  a.transport.send(b.address, numbered(2))
  await fixture.until('messages to others still arrive', () => b.received.length === 1)
  expectThat(a.ended.length === 0, a.ended.join())
}

const impossibleAddress: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  for (const port of [0, 99_999, -1, 1.5, Number.NaN]) a.transport.send({ host: '127.0.0.1', port }, numbered(1))
  a.transport.send({ host: '', port: 9000 }, numbered(1))
  a.transport.send(b.address, numbered(2))
  await fixture.until('messages to others still arrive', () => b.received.length === 1)
  expectThat(a.ended.length === 0, a.ended.join())
}

const nothingAfterClose: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const c = await fixture.endpoint()
  await a.transport.close()
  a.transport.send(b.address, numbered(1))
  c.transport.send(b.address, numbered(2))
  await fixture.until('the message of another arrives', () => b.received.length > 0)
  expectThat(fixture.texts(b.received)[0] === fixture.text(numbered(2)), 'a closed transport still sent')
}

const closeCompletes: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  a.transport.send(b.address, numbered(1))
  await fixture.until('a message arrives', () => b.received.length === 1)
  await Promise.all([b.transport.close(), b.transport.close()])
  await b.transport.close()
  expectThat([...b.ended].sort().join() === 'problems$ completed,received$ completed', `streams: ${b.ended.join()}`)
  const error = await rejection(b.transport.listen(fixture.codec, fixture.harness.bind))
  expectThat(error instanceof BindError, `listening after close must reject with a BindError, not ${String(error)}`)
}

const closeUnopened: Check = async (fixture) => {
  await fixture.create().close()
  const transport = fixture.create()
  const listening = rejection(transport.listen(fixture.codec, fixture.harness.bind))
  await transport.close()
  await listening
}

const closeFlushes: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  for (let i = 0; i < 10; i++) a.transport.send(b.address, numbered(i))
  await a.transport.close(fixture.harness.patienceMs ?? 5_000)
  await fixture.until('what was sent before close arrives', () => b.received.length === 10)
}

const peerRestarts: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const first = await fixture.endpoint()
  a.transport.send(first.address, numbered(1))
  await fixture.until('the first run is reached', () => first.received.length === 1)
  await first.transport.close()
  const second = await fixture.endpoint(first.address)
  // A message may be lost on what is left of the old connection: send until one arrives, as gossip does.
  const sending$ = interval(20).pipe(filter(() => second.received.length === 0))
  const sending = fixture.on(sending$, () => a.transport.send(second.address, numbered(2)))
  try {
    await fixture.until('the second run is reached', () => second.received.length > 0)
  } finally {
    sending.unsubscribe()
  }
  expectThat(a.ended.length === 0, a.ended.join())
}

const answersToTheGone: Check = async (fixture) => {
  const a = await fixture.endpoint()
  const b = await fixture.endpoint()
  const c = await fixture.endpoint()
  a.transport.send(b.address, numbered(1))
  await fixture.until('a message arrives', () => b.received.length === 1)
  await a.transport.close()
  b.received[0]?.reply(numbered(2))
  c.transport.send(b.address, numbered(3))
  await fixture.until('messages from others still arrive', () => b.received.length === 2)
  await b.transport.close()
  b.received[1]?.reply(numbered(4))
  expectThat(!b.ended.some((how) => how.includes('failed')), b.ended.join())
}

/** Checks of listening, failures and closing. */
export const lifecycleChecks: readonly (readonly [string, Check])[] = [
  ['takes a free port for port 0', freePort],
  ['rejects an address that is in use with a BindError', bindConflict],
  ['listens once', listenTwice],
  ['reports an unreachable address, and keeps working', toNobody],
  ['survives sends to impossible addresses', impossibleAddress],
  ['sends nothing after close', nothingAfterClose],
  ['closes idempotently, and completes its streams', closeCompletes],
  ['closes before and during listen', closeUnopened],
  ['flushes on close', closeFlushes],
  ['reaches a peer that came back at the same address', peerRestarts],
  ['ignores replies to closed transports', answersToTheGone],
]
