import { chain } from 'fp-ts/lib/Either.js'
import { pipe } from 'fp-ts/lib/function.js'
import type { Message } from '../../src/gossip/core/state/messages/message.js'
import { protocolVersions } from '../../src/gossip/core/state/messages/versions.js'
import { fixedSettings } from '../../src/gossip/core/state/settings.js'
import { fromLine } from '../../src/gossip/network/transport/tcp/lines.js'
import { nssocketDefaults } from '../../src/gossip/network/transport/tcp/options.js'
import { jsonCodec } from '../../src/gossip/network/wire/codec.js'
import { defaults, derivedSettings } from '../../src/gossip/node/options/config.js'
import { codeSpans, read, rowsUnder } from './support.js'

const page = read('docs/internals/protocol.md')
const wire = page.slice(page.indexOf('## The wire format'), page.indexOf('## Differences from the papers'))

interface Vectors {
  readonly accepted: readonly { readonly text: string; readonly message: Message }[]
}
const vectors = JSON.parse(read('test/gossip/network/wire/vectors/wire-v1.json')) as Vectors
const texts = vectors.accepted.map(({ text }) => JSON.parse(text) as Record<string, unknown>)

/** Returns the field names in a tuple written as `[name, "host:port", ...]`, the form used in the docs and source. */
const namesIn = (tuple: string): string[] => [...tuple.matchAll(/\w+/g)].map(([name]) => name)

describe('the wire format in docs/internals/protocol.md', () => {
  it('lists the same properties for each message type as the test vectors', () => {
    const common = rowsUnder(wire, /^property$/).map(([name = '']) => name)
    const own = rowsUnder(wire, /^t$/).map(([type = '', property = '']) => `${type}.${property}`)
    const written = new Set(
      texts.flatMap((text) =>
        Object.keys(text)
          .filter((property) => !common.includes(property))
          .map((property) => `${String(text['t'])}.${property}`),
      ),
    )
    expect(own.sort()).toEqual([...written].sort())
    for (const text of texts) expect(Object.keys(text)).toEqual(expect.arrayContaining(common))
  })

  it.each([
    ['row', /`(\[shared, .*?\])`/],
    ['delta', /`(\[name, .*?\])`/],
  ])('lists the fields of a %s in the same order as the source', (what, tuple) => {
    const inSource = namesIn(tuple.exec(read('src/gossip/network/wire/peer-state.ts'))?.[1] ?? '')
    expect(inSource.length).toBeGreaterThan(1)
    const section = wire.slice(wire.toLowerCase().indexOf(`### ${what}`))
    expect(namesIn(tuple.exec(section)?.[1] ?? '')).toEqual(inSource)
    const [table = ''] = /^\| part[\s\S]*?\n\n/m.exec(section) ?? []
    expect(rowsUnder(table, /^part$/).map(([part]) => part)).toEqual(inSource)
  })

  it('lists the numeric code of every status', () => {
    expect(wire).toContain('0 alive, 1 failed, 2 left')
  })

  it('states the protocol version that the code uses', () => {
    const [, version] = protocolVersions
    expect(page).toContain(`## The wire format, version ${version}`)
    expect(texts.every(({ v }) => v === version)).toBe(true)
  })

  it("states the same length limit for a refusal's text fields as the decoder enforces", () => {
    const bytes = Number(/of at most ([\d,]+) bytes, and may be empty/.exec(wire)?.[1]?.replace(',', ''))
    const { decode } = jsonCodec()
    const refusal = { v: 1, c: 'demo', t: 'refusal', s: ['a', 'a:1', 1], reason: 'cluster', received: '' }
    const read = (expected: string) => decode(JSON.stringify({ ...refusal, expected }))._tag
    expect([read('x'.repeat(bytes)), read('x'.repeat(bytes + 1)), read('\u2028')]).toEqual(['Right', 'Left', 'Left'])
  })

  it('is followed by the sample frame in architecture.md', () => {
    const line = /```text\n(\["grapevine".*)\n```/.exec(read('docs/internals/architecture.md'))?.[1] ?? ''
    const message = pipe(fromLine(line), chain(jsonCodec().decode))
    expect(message).toMatchObject({ _tag: 'Right', right: { type: 'rumor', deltas: [{ name: 'ada', toVersion: 7 }] } })
  })
})

describe('docs/internals/protocol.md', () => {
  const constants: readonly (readonly [file: string, name: string, words: RegExp])[] = [
    ['src/gossip/core/state/evidence/phi.ts', 'minDeviationShare', /deviation is at least (\S+) x mean/],
    ['src/gossip/core/state/peers/phi-of-peer.ts', 'unreachablePhi', /refused or timed out\s*\| (\d+), each/],
    ['src/gossip/core/failure-detection/indirect-probes.ts', 'minHelpers', /(\d+) to 12 helpers to probe/],
    ['src/gossip/core/failure-detection/indirect-probes.ts', 'maxHelpers', /3 to (\d+) helpers to probe/],
    ['src/gossip/core/state/evidence/probe-loss.ts', 'memory', /rests on, up to (\d+)/],
    ['src/gossip/core/state/evidence/round-trip-times.ts', 'remembered', /the last (\d+) round trips/],
    ['src/gossip/core/joining/name-claim.ts', 'watchedBeats', /The node watches it for (\d+) heartbeats/],
    ['src/gossip/core/joining/name-claim.ts', 'maxRaisesPerMinute', /More than (\d+) later generations in a minute/],
    ['src/gossip/core/state/tuning.ts', 'maxRequested', /At most (\d+) such names/],
    ['src/gossip/core/state/digests/digest.ts', 'recentRounds', /changed in the last (\d+) rounds/],
    ['src/gossip/core/replication/rumors.ts', 'maxDirectPeers', /with at most (\d+) peers, these are all/],
    ['src/gossip/core/state/peers/ring.ts', 'treeRadix', /Written in base (\d+),/],
    ['src/gossip/core/replication/broadcast.ts', 'forwardPauses', /further changes for (\d+) push intervals/],
    ['src/gossip/core/state/peers/ring.ts', 'repairSuccessors', /to the next (\d+) nodes on the ring/],
    ['src/gossip/core/replication/broadcast.ts', 'announcementPauses', /announcements at most every (\d+) push/],
    ['src/gossip/core/replication/broadcast.ts', 'repairedPauses', /announcements separately, at (\d+) push/],
    ['src/gossip/core/replication/broadcast.ts', 'repairDelayPauses', /sends them (\d+) push intervals later/],
    ['src/gossip/core/state/tuning.ts', 'maxLagRounds', /After (\d+) rounds the node reports `replication-lag`/],
    ['src/gossip/node/lifecycle.ts', 'flushMs', /still completes it, within (\d+) ms/],
    ['src/lib/pure/pacing.ts', 'maxRemembered', /remembered as reported\s*\| (\d+);/],
  ]

  it.each(constants)('quotes the correct value for a constant in %s: %s', (file, name, words) => {
    const value = new RegExp(`const ${name} = ([\\d._]+)`).exec(read(file))?.[1]
    expect(value).toBeDefined()
    expect(words.exec(page)?.[1]).toBe(value)
  })

  it('lists the real default of every gossip setting that it names', () => {
    const { limits, tuning } = defaults
    const settings = { ...limits, ...tuning, ...fixedSettings, ...derivedSettings({}), ...nssocketDefaults }
    const named = codeSpans(page.slice(0, page.indexOf('## Feature formats')))
    const expected = Object.entries(settings).filter(([name]) => named.includes(name))
    // Each row of the table holds two settings.
    const listed = rowsUnder(page, /^setting$/)
      .flatMap((cells) => [cells.slice(0, 2), cells.slice(2)])
      .map(([name = '', text = '']) => [name, /^\d/.test(text) ? Number(text.replaceAll(',', '')) : text] as const)
    expect(listed.length).toBeGreaterThan(0)
    expect(Object.fromEntries(listed)).toEqual(Object.fromEntries(expected))
  })
})
