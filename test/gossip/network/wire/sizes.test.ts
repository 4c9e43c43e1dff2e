import * as fc from 'fast-check'
import type { Message, DigestRow, SuspicionReport } from '../../../../src/gossip/core/state/messages/message.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'
import { jsonBytes } from '../../../../src/gossip/network/wire/bytes.js'
import { anyText, message, row, suspicion, value } from './arbitraries.js'

const codec = jsonCodec()
const encodedBytes = (part: unknown): number => Buffer.byteLength(JSON.stringify(part))
const wireBytes = (message: Message): number => Buffer.byteLength(codec.encode(message))

const rowsOf = (message: Message) => ('rows' in message ? message.rows : [])
const deltasOf = (message: Message) => ('deltas' in message ? message.deltas : [])
const declinedBytes = (message: Message): number => {
  const { declined } = message.type === 'digest' || message.type === 'reply' ? message : {}
  return declined === undefined ? 0 : jsonSizes.names + sum(declined.map(jsonSizes.name))
}
const suspicionBytes = (message: Message): number => {
  const { suspicions } = message.type === 'rumor' ? message : {}
  return suspicions === undefined ? 0 : jsonSizes.suspicions + sum(suspicions.map(jsonSizes.suspicion))
}
const probeBytes = (message: Message): number =>
  message.type === 'rumor' ? sum((message.probes ?? []).map(jsonSizes.indirectProbe)) : 0
/** The space that a node reserves for a reply's optional fields. */
const replyFieldBytes = (message: Message): number => {
  if (message.type !== 'reply') return 0
  const fields = { ttls: message.remainingMs, wait: message.awaitsMembersMs, held: message.heldMs }
  return sum(Object.entries(fields).map(([key, field]) => (field === undefined ? 0 : jsonSizes.entry(key, field))))
}
const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)

describe('jsonBytes returns the encoded size', () => {
  it.each([
    ['quotes and backslashes', '"\\'],
    ['control characters', '\u0000\u001f\b\t\n\f\r'],
    ['two-, three- and four-byte characters', 'é漢👩'],
    ['lone surrogates', '\ud800a\udc00'],
    ['a surrogate at the end', 'a\ud83d'],
    ['line separators and DEL, which are not escaped', '\u2028\u2029\u007f'],
  ])('of a string with %s', (_, text) => {
    expect(jsonBytes(text)).toBe(encodedBytes(text))
    expect(jsonBytes(text.repeat(50))).toBe(encodedBytes(text.repeat(50)))
  })

  it('of any string', async () => {
    await fc.assert(fc.property(anyText(100), (text) => jsonBytes(text) === encodedBytes(text)))
  })

  it('of any value', async () => {
    await fc.assert(fc.property(value, (json) => jsonBytes(json) === encodedBytes(json)))
  })

  it.each([0, 9, 10, 99, 100, 999_999, 1e15, Number.MAX_SAFE_INTEGER, 2 ** 53, 1e21, -1, 0.5, -0])(
    'of the number %p',
    (number) => {
      expect(jsonBytes(number)).toBe(encodedBytes(number))
    },
  )
})

describe('jsonSizes', () => {
  const sender = { name: 'b', address: { host: 'b', port: 1 }, generation: 1 }
  const digest = (rows: readonly DigestRow[], by = sender): Message => {
    return { type: 'digest', cluster: 'c', sender: by, exchange: 1, to: 'a:1', complete: true, rows }
  }

  it('gives the exact size of a row and its comma, if it shares no prefix and the base generation is 1', async () => {
    const first: DigestRow = {
      ...{ name: '\u0080', generation: 1, heartbeat: 0, maxVersion: 0, gcVersion: 0 },
      ...{ status: 'alive', ageMs: 0 },
    }
    await fc.assert(
      fc.property(row, (r) => {
        expect(jsonSizes.row(r)).toBe(wireBytes(digest([first, r])) - wireBytes(digest([first])))
      }),
    )
  })

  it('gives an upper bound for any list of rows, including the base generation', async () => {
    const rows = fc.array(row, { minLength: 1, maxLength: 20 })
    await fc.assert(
      fc.property(rows, message, (some, { sender: by }) => {
        const reserved = jsonSizes.envelope('c', by, 'a:1') + sum(some.map(jsonSizes.row))
        expect(wireBytes(digest(some, by))).toBeLessThanOrEqual(reserved)
        const [, ...tuples] = (JSON.parse(codec.encode(digest(some, by))) as { rows: unknown[] }).rows
        tuples.forEach((tuple, i) => expect(encodedBytes(tuple) + 1).toBeLessThanOrEqual(jsonSizes.row(some[i + 1]!)))
      }),
    )
  })

  it('gives part sizes that add up to a tight upper bound for the whole message', async () => {
    await fc.assert(
      fc.property(message, (m) => {
        if (m.type === 'refusal') return
        const deltas = deltasOf(m)
        const entries = deltas.flatMap((delta) => delta.entries)
        const rowBytes = sum(rowsOf(m).map(jsonSizes.row))
        const keys = m.type === 'digest' ? m.overdue : undefined
        const keyList = keys === undefined ? 0 : jsonSizes.entry('overdue', [])
        const reserved =
          jsonSizes.envelope(m.cluster, m.sender, m.type === 'digest' ? m.to : 'a:1') +
          declinedBytes(m) +
          keyList +
          replyFieldBytes(m) +
          sum((keys ?? []).map(jsonSizes.name)) +
          suspicionBytes(m) +
          probeBytes(m) +
          rowBytes +
          sum(deltas.map(jsonSizes.deltaHeader)) +
          sum(entries.map((entry) => jsonSizes.entry(entry.key, entry.value)))
        const spare = reserved - wireBytes(m)
        const inCommon = rowBytes - encodedBytes((JSON.parse(codec.encode(m)) as { rows?: unknown }).rows ?? [])
        // The estimate also reserves space for the longest numbers, properties of other message types, trailing commas,
        // and a null and a comma per tombstone.
        const slack = 164 + inCommon + 7 * 16 * deltas.length + 2 * deltas.length + 45 * entries.length + probeBytes(m)
        expect(spare).toBeGreaterThanOrEqual(0)
        expect(spare).toBeLessThanOrEqual(slack + keyList)
      }),
    )
  })

  it('gives the exact size of a suspicion and its comma, for any number of reporters', async () => {
    const rumor = (...suspicions: SuspicionReport[]): Message => {
      return { type: 'rumor', cluster: 'c', sender, deltas: [], suspicions }
    }
    const first = { name: 'a', generation: 1, heartbeat: 0, unansweredBy: [], unreachableFrom: [] }
    await fc.assert(
      fc.property(suspicion, (s) => {
        expect(jsonSizes.suspicion(s)).toBe(wireBytes(rumor(first, s)) - wireBytes(rumor(first)))
      }),
    )
    const none: Message = { type: 'rumor', cluster: 'c', sender, deltas: [] }
    expect(jsonSizes.suspicions).toBe(wireBytes(rumor()) - wireBytes(none))
  })

  it('gives an upper bound for a delta and its entries with the largest possible numbers', () => {
    const most = Number.MAX_SAFE_INTEGER
    const entry = { key: 'k', version: most, kind: 'set' as const, value: 1, remainingMs: most, bytes: 0 }
    const delta = {
      ...{ name: 'n', address: { host: 'h', port: 65_535 }, generation: most, heartbeat: most, ageMs: most },
      ...{ status: 'left' as const, fromVersion: most - 1, gcVersion: most, toVersion: most, senderMaxVersion: most },
      entries: [entry],
    }
    const sender = { name: 'n', address: { host: 'h', port: 65_535 }, generation: most }
    const reply: Message = { type: 'reply', cluster: 'c', sender, exchange: most, rows: [], deltas: [delta] }
    const reserved = jsonSizes.envelope('c', sender, 'h:65535') + jsonSizes.deltaHeader(delta) + jsonSizes.entry('k', 1)
    expect(reserved).toBeGreaterThanOrEqual(wireBytes(reply))
    // With every number at its maximum, the only slack is two commas, the rows' base generation, and the fields that a
    // digest has but a reply doesn't.
    expect(reserved - wireBytes(reply)).toBeLessThanOrEqual(36)
  })
})
