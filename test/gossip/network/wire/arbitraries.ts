import * as fc from 'fast-check'
import type { Address } from '../../../../src/lib/pure/address.js'
import type { Json } from '../../../../src/lib/pure/json.js'
import type {
  Delta,
  DeltaEntry,
  IndirectProbe,
  Message,
  DigestRow,
  Sender,
  Status,
  SuspicionReport,
} from '../../../../src/gossip/core/state/messages/message.js'
import { jsonSizes } from '../../../../src/gossip/network/wire/peer-state.js'

const awkward = ['__proto__', 'constructor', 'toString', '"\\', 'é', '漢字', '👩‍🚀', '-0', ' ']

/**
 * Generates arbitrary UTF-16 strings, including control characters, lone surrogates and characters that JSON escapes.
 */
export const anyText = (maxLength: number): fc.Arbitrary<string> =>
  fc.oneof(
    fc.string({ maxLength, unit: 'binary' }),
    fc.array(fc.integer({ min: 0, max: 0xffff }), { maxLength }).map((units) => String.fromCharCode(...units)),
    fc.string({ maxLength }),
    fc.constantFrom(...awkward, '\u0000', '\n', '\ud800', 'x'.repeat(100), `${'x'.repeat(70)}\udfff"\n`),
  )

// eslint-disable-next-line no-control-regex -- what a name may not have
const unprintable = /[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g

const starts = ['10.0.0.1:', 'web-7d4b9c-', 'x'.repeat(70), '\u{1f600}', '\ud83d']

/** Generates names that often share a prefix, which sometimes ends in the middle of a surrogate pair. */
export const name: fc.Arbitrary<string> = fc
  .tuple(fc.constantFrom('', ...starts), fc.oneof(anyText(80), fc.constantFrom('', '1', '12', '\ude00', '\ude01')))
  .map(([start, text]) => (start + text).replace(unprintable, '') || 'n')

export const count: fc.Arbitrary<number> = fc.oneof(
  fc.nat(),
  fc.maxSafeNat(),
  fc.constantFrom(0, 1, 9, 10, 99, 100, Number.MAX_SAFE_INTEGER),
)
const positive = count.map((n) => Math.max(1, n))

/**
 * Generates generation numbers that are either far apart, or close together as if the nodes started at the same time.
 */
const generation = fc.oneof(
  positive,
  fc.nat(60_000 * 1024).map((n) => 1_791_504_000_000_123 + n),
)

export const address: fc.Arbitrary<Address> = fc.record({
  host: fc.constantFrom('a', 'localhost', '10.0.0.1', '::1', 'fe80::1%eth0', 'x'.repeat(253), 'node-1.example_org'),
  port: fc.integer({ min: 1, max: 65_535 }),
})

const sender: fc.Arbitrary<Sender> = fc.record({ name, address, generation })

const status: fc.Arbitrary<{ status: Status; ageMs: number }> = fc.oneof(
  fc.constant({ status: 'alive' as const, ageMs: 0 }),
  fc.record({ status: fc.constantFrom<Status[]>('failed', 'left'), ageMs: count }),
)

export const row: fc.Arbitrary<DigestRow> = fc.oneof(
  fc
    .record({ name, generation, heartbeat: count, maxVersion: count, gcVersion: count, status })
    .map(({ status, ...rest }) => ({ ...rest, ...status })),
  name.map((name) => ({
    name,
    generation: 0,
    heartbeat: 0,
    maxVersion: 0,
    gcVersion: 0,
    status: 'alive' as const,
    ageMs: 0,
  })),
)

// Excludes `-0`, which JSON writes as 0.
const number = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((n) => (n === 0 ? 0 : n)),
  fc.integer(),
  fc.constantFrom(1e300, 5e-324, -1.5, 1e21, 123456789012345680000),
)

export const value: fc.Arbitrary<Json> = fc.letrec<{ any: Json; leaf: Json }>((tie) => ({
  leaf: fc.oneof(fc.constantFrom(null, true, false), number, anyText(80)),
  any: fc.oneof(
    { maxDepth: 4, withCrossShrink: true },
    tie('leaf'),
    fc.array(tie('any'), { maxLength: 4 }),
    fc
      .array(fc.tuple(anyText(10), tie('any')), { maxLength: 4 })
      // Build the object with JSON.parse, so that even `__proto__` becomes an own property.
      .map(
        (pairs) => JSON.parse(`{${pairs.map(([k, v]) => `${JSON.stringify(k)}:${JSON.stringify(v)}`).join()}}`) as Json,
      ),
  ),
})).any

type Content = Pick<DeltaEntry, 'kind' | 'value' | 'remainingMs'>
const content: fc.Arbitrary<Content> = fc.oneof(
  fc.record({ kind: fc.constant('set' as const), value, remainingMs: fc.oneof(fc.constant(Infinity), positive) }),
  fc.record({
    kind: fc.constantFrom('deleted' as const, 'expired' as const),
    value: fc.constant(null),
    remainingMs: fc.constant(0),
  }),
)

const rising = (first: number, steps: readonly number[]): number[] => {
  const versions: number[] = []
  for (const step of steps) {
    first += step
    versions.push(first)
  }
  return versions
}

const smallStep = fc.integer({ min: 1, max: 1_000_000 })

export const delta: fc.Arbitrary<Delta> = fc
  .record({
    name,
    address,
    generation,
    roles: fc.option(fc.array(anyText(20), { minLength: 1, maxLength: 3 }), { nil: undefined, freq: 2 }),
    zone: fc.option(anyText(20), { nil: undefined, freq: 2 }),
    heartbeat: count,
    status,
    fromVersion: fc.integer({ min: 0, max: 2 ** 40 }),
    gc: fc.double({ min: 0, max: 1, noNaN: true }),
    beyond: fc.nat(1000),
    unsent: fc.nat(1000),
    lacking: fc.nat(2),
    parts: fc.uniqueArray(fc.tuple(anyText(90), smallStep, content), { maxLength: 6, selector: ([key]) => key }),
  })
  .map(({ status, gc, beyond, unsent, lacking, parts, ...rest }) => {
    const versions = rising(
      rest.fromVersion,
      parts.map(([, step]) => step),
    )
    const toVersion = (versions.at(-1) ?? rest.fromVersion) + beyond
    const senderMaxVersion = toVersion + unsent
    const entries = parts.map(([key, , content], i) => {
      return { key, version: versions[i]!, ...content, bytes: jsonSizes.entry(key, content.value) }
    })
    const gcVersion = Math.floor(gc * senderMaxVersion)
    const partial = lacking > 0 && { wholeAtVersion: senderMaxVersion + lacking }
    return { ...rest, ...status, ...partial, gcVersion, toVersion, senderMaxVersion, entries }
  })

export const suspicion: fc.Arbitrary<SuspicionReport> = fc.record({
  name,
  generation,
  heartbeat: count,
  unansweredBy: fc.array(name, { maxLength: 4 }),
  unreachableFrom: fc.array(name, { maxLength: 4 }),
})

export const indirectProbe: fc.Arbitrary<IndirectProbe> = fc.record({
  name,
  generation,
  result: fc.constantFrom(undefined, 'ack' as const, 'unreachable' as const, 'call-back' as const),
  version: count,
})

const rows = fc.array(row, { maxLength: 8 })
const deltas = fc.array(delta, { maxLength: 3 })
const envelope = { cluster: name, sender }
const declined = fc.array(name, { maxLength: 4 })
const addressText = fc.constantFrom('a:1', '10.0.0.1:9000', '[::1]:65535', 'seed.example.org:7')

/** Generates messages that a well-behaved node could send. */
export const message: fc.Arbitrary<Message> = fc.oneof(
  fc.record(
    {
      type: fc.constant('digest' as const),
      ...envelope,
      exchange: count,
      to: addressText,
      complete: fc.boolean(),
      overdue: fc.array(fc.string()),
      declined,
      rows,
    },
    { requiredKeys: ['type', 'cluster', 'sender', 'exchange', 'to', 'complete', 'rows'] },
  ),
  fc.record(
    {
      type: fc.constant('reply' as const),
      ...envelope,
      exchange: count,
      heldMs: fc.nat(),
      awaitsMembersMs: fc.nat(),
      remainingMs: fc.array(fc.nat()),
      isJoining: fc.constant(true as const),
      declined,
      rows,
      deltas,
    },
    { requiredKeys: ['type', 'cluster', 'sender', 'exchange', 'rows', 'deltas'] },
  ),
  fc.record({ type: fc.constant('pull' as const), ...envelope, pull: count, windowBytes: count, rows }),
  fc.record(
    { type: fc.constant('deltas' as const), ...envelope, pull: count, hasMore: fc.constant(true as const), deltas },
    { requiredKeys: ['type', 'cluster', 'sender', 'deltas'] },
  ),
  fc.record(
    {
      type: fc.constant('rumor' as const),
      ...envelope,
      deltas,
      suspicions: fc.array(suspicion, { maxLength: 4 }),
      probes: fc.array(indirectProbe, { maxLength: 4 }),
    },
    { requiredKeys: ['type', 'cluster', 'sender', 'deltas'] },
  ),
  fc.record(
    {
      type: fc.constant('refusal' as const),
      ...envelope,
      exchange: count,
      reason: fc.constantFrom('cluster' as const, 'protocol-version' as const),
      expected: name,
      received: name,
    },
    { requiredKeys: ['type', 'cluster', 'sender', 'reason', 'expected', 'received'] },
  ),
)
