import { type Counter, extendExpiry } from '../../../src/features/rate-limit/counter.js'
import { fixedWindow } from '../../../src/features/rate-limit/express.js'
import {
  decode,
  decodeGroups,
  encode,
  keyOf,
  rateLimitFormat,
  registration,
  schema,
  slotIndexOf,
  type Update,
} from '../../../src/features/rate-limit/protocol.js'
import { slidingWindow } from '../../../src/features/rate-limit/throttler.js'
import { goldenExamples } from './golden.js'

const golden = goldenExamples(rateLimitFormat)
const nowMs = 5000

test("each client's key and slot match the golden examples", () => {
  const clients = ['', 'ada', 'default:10.0.0.1', 'zoë']
  expect(clients.map((client) => ({ client, key: keyOf(client), slot: slotIndexOf(keyOf(client)) }))).toEqual(
    golden['keys'],
  )
})

test('the registration schema accepts the golden registration', () => {
  expect(registration.is(golden['registration'])).toBe(true)
})

test.each(['replicate', 'release', 'fetch'] as const)(
  'the schema accepts the golden "%s" request and response',
  (topic) => {
    const { request, response } = golden[topic] as Record<string, unknown>
    expect([schema[topic].request.is(request), schema[topic].response.is(response)]).toEqual([true, true])
  },
)

describe.each([
  { title: 'a fixed window', algorithm: fixedWindow },
  { title: 'a sliding window', algorithm: slidingWindow },
])('$title', ({ title, algorithm }) => {
  const { update, answer } = golden[title] as { update: Update; answer: { counter: string } }

  test('produces the golden response from the golden update', () => {
    const counter: Counter = []
    const writer = { id: 7, version: 0 }
    for (const group of decodeGroups(update.admitted, nowMs)) algorithm.add(counter, writer, group, update.command)
    const addedHits = algorithm.apply(counter, writer, update.command, nowMs)
    extendExpiry(counter, update.command)
    expect({ addedHits, counter: encode(counter, nowMs) }).toEqual(answer)
    expect(encode(decode(answer.counter, 0), 0)).toBe(answer.counter)
    expect([schema.update.request.is([update]), schema.update.response.is([answer])]).toEqual([true, true])
  })

  test.each<object>([{ key: 1 }, { admitted: [0.5, 1] }, { command: { windowMs: 1 } }])(
    'rejects an update containing %j',
    (fields) => {
      expect(schema.update.request.is([{ ...update, ...fields }])).toBe(false)
    },
  )
})

test.each(['7,2,0,0,0', '7,2,0,0,0,x', '7,2,0,0,0,01', '7,2,0,0,0,0;'])(
  'the schema rejects the malformed counter %s',
  (counter) => {
    expect(schema.replicate.request.is([{ key: 'a', counter, ageMs: 0 }])).toBe(false)
  },
)
