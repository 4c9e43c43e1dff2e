import { left } from 'fp-ts/lib/Either.js'
import { Socket } from 'node:net'
import type { Codec } from '../../../src/network/transport/transport.js'
import { Connection } from '../../../src/network/transport/tcp/connection.js'
import { nssocketDefaults } from '../../../src/network/transport/tcp/options.js'
import { Watchdog } from '../../../src/network/transport/tcp/watchdog.js'
import { jsonCodec } from './json-codec.js'
import { lineOf, message } from './messages.js'

beforeEach(() => jest.useFakeTimers({ doNotFake: ['nextTick', 'setImmediate', 'queueMicrotask'], now: 0 }))
afterEach(() => jest.useRealTimers())

/** What has come in is accepted, and then whoever waited for too long gives up. */
const turn = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve))

/** Somebody dialled us, and has to speak within 100 ms. */
const newcomer = (codec: Codec = jsonCodec()) => {
  const socket = new Socket()
  const events = {
    received: jest.fn(),
    problem: jest.fn(),
    unusable: jest.fn(),
    closed: jest.fn(),
    isKept: () => false,
  }
  const options = { ...nssocketDefaults, stallTimeoutMs: 100, inboundIdleTimeoutMs: 1_000 }
  const watched: Connection[] = []
  const context = { codec, options, watchdog: new Watchdog(watched) }
  const connection = new Connection(socket, true, context, events)
  watched.push(connection)
  const says = async (text: string): Promise<void> => {
    socket.push(text)
    // what was pushed is told to be readable in the next tick
    await turn()
  }
  return { connection, events, says }
}

test('the first message has a deadline from the connect on, and each later one has its own', async () => {
  const { connection, says } = newcomer()
  const line = lineOf(message(1))
  const [start, middle, rest] = [line.slice(0, 20), line.slice(20, 30), line.slice(30)]
  const startMs = performance.now()
  const due = [connection.dueMs - startMs]
  for (const text of [start, middle + rest, start, middle, rest + start]) {
    jest.advanceTimersByTime(10)
    await says(text)
    due.push(connection.dueMs - startMs)
  }
  connection.destroy()
  expect(due).toEqual([100, 100, 1_020, 130, 130, 150])
})

test('a silent connection is reported as stalled, unless it was closed before', async () => {
  const [silent, cut] = [newcomer(), newcomer()]
  cut.connection.destroy()
  jest.advanceTimersByTime(1_000)
  await turn()
  expect(silent.events.problem.mock.calls).toEqual([['stalled', 'connected, and silent for 100 ms']])
  expect(cut.events.problem).not.toHaveBeenCalled()
})

test('after a pause of this process, pending data is read before a timeout fires', async () => {
  const { connection, events, says } = newcomer()
  const taken = says(lineOf(message(1)))
  jest.advanceTimersByTime(1_000)
  await taken
  await turn()
  expect(events.received).toHaveBeenCalledTimes(1)
  expect(events.problem).not.toHaveBeenCalled()
  expect(events.unusable).not.toHaveBeenCalled()
  connection.destroy()
})

test('a connection survives 64 messages for an earlier run, and no flood of them', async () => {
  const decode: Codec['decode'] = () => left({ kind: 'possible-replay', detail: 'for another run' })
  const { connection, events, says } = newcomer({ ...jsonCodec(), decode })
  await says(lineOf(message(1)).repeat(64))
  expect(events.unusable).not.toHaveBeenCalled()
  await says(lineOf(message(1)).repeat(64))
  expect(events.received).toHaveBeenCalledTimes(65)
  connection.destroy()
})
