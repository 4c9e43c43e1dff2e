// Checks the laws in docs/reference/streams.md against random histories with two writers and one reader.
import * as fc from 'fast-check'
import * as t from 'io-ts'
import { merge, skip, take } from 'rxjs'
import type { Gossip, MembershipEvent, UnknownValues, Update } from '../../../src/gossip/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { record } from '../../support/virtual-cluster.js'

const writers = ['a', 'b']
const keys = ['lease:1', 'lease:2']

type Seen = Update<UnknownValues> & { readonly at: number }

interface Arguments {
  readonly writer: string
  readonly key: string
  readonly value: number
  readonly ttlMs: number | undefined
  readonly waitMs: number
}

type Step = Arguments & { readonly action: keyof typeof actions }

/** A cluster, plus everything that its reader's streams have emitted. Only the reader has a schema. */
class History {
  readonly cluster: SimulatedCluster
  readonly reader: Gossip
  /** The updates that each subscription has received. */
  readonly subscriptions: Seen[][] = []
  readonly pauses: { readonly from: number; readonly until: number }[] = []
  readonly membership
  readonly peers
  readonly values
  readonly families

  constructor(seed: number) {
    this.cluster = new SimulatedCluster({ seed })
    for (const node of this.cluster.startMany(writers)) node.set('lease:1', 0, { ttlMs: 70_000 })
    this.reader = this.cluster.prepare('reader', { seeds: writers, options: { schema: { 'lease:*': t.number } } })
    this.membership = record(this.reader.membership$)
    this.peers = record(this.reader.peers$)
    this.values = record(this.reader.values$('lease:1'))
    this.families = record(this.reader.family$('lease:*'))
    this.subscribe()
    this.cluster.run('reader')
    this.cluster.runUntilSettled()
  }

  subscribe(): void {
    this.subscriptions.push(record(this.reader.updates$, (update) => ({ ...update, at: this.cluster.now() })))
  }

  /** Plays one step of the script. Subscribes to `updates$` beforehand, and again in the middle of the next change. */
  play(step: Step): void {
    const { cluster, reader } = this
    this.subscribe()
    const change$ = merge(reader.peers$.pipe(skip(1)), reader.values$(step.key).pipe(skip(1)))
    change$.pipe(take(1)).subscribe(() => this.subscribe())
    actions[cluster.names.includes(step.writer) ? step.action : 'restart'](this, step)
    cluster.advanceBy(step.waitMs)
  }
}

type Action = (history: History, step: Arguments) => void

const actions = {
  set: ({ cluster }, { writer, key, value, ttlMs }) => cluster.gossip(writer).set(key, value, { ttlMs }),
  setInvalid: ({ cluster }, { writer, key, ttlMs }) => cluster.gossip(writer).set(key, 'text', { ttlMs }),
  delete: ({ cluster }, { writer, key }) => cluster.gossip(writer).delete(key),
  crash: ({ cluster }, { writer }) => cluster.crash(writer),
  restart: ({ cluster }, { writer, key, value, ttlMs }) => cluster.restart(writer).set(key, value, { ttlMs }),
  leave: ({ cluster }, { writer }) => cluster.leave(writer),
  partition: ({ cluster }, { writer }) => cluster.network.partition([writer]),
  heal: ({ cluster }) => cluster.network.heal(),
  pauseReader: ({ cluster, pauses }, { waitMs }) => {
    pauses.push({ from: cluster.now(), until: cluster.now() + waitMs })
    cluster.pause('reader')
    cluster.advanceBy(waitMs)
    cluster.resume('reader')
  },
} satisfies Record<string, Action>

const steps: fc.Arbitrary<Step> = fc.record({
  action: fc.constantFrom('set', 'set', ...(Object.keys(actions) as (keyof typeof actions)[])),
  writer: fc.constantFrom(...writers),
  key: fc.constantFrom(...keys),
  value: fc.nat(),
  ttlMs: fc.constantFrom(undefined, 0, 777, 7777, 77_777),
  // A peer that has left is forgotten after a minute.
  waitMs: fc.constantFrom(10, 100, 1000, 5000, 62_000),
})

/** Returns a test body that checks `law` after every step of several random histories. */
const always = (law: (history: History) => void) => async (): Promise<void> => {
  const holds = (seed: number, script: readonly Step[]): void => {
    const history = new History(seed)
    for (const step of script) {
      history.play(step)
      law(history)
    }
  }
  await fc.assert(fc.property(fc.nat(), fc.array(steps, { minLength: 6, maxLength: 12 }), holds), { numRuns: 10 })
}

const fold = (updates: readonly Seen[], peer: string): Map<string, unknown> => {
  const values = new Map<string, unknown>()
  for (const { kind, key, value } of updates.filter((update) => update.peer === peer)) {
    if (kind === 'set') values.set(key, value)
    else values.delete(key)
  }
  return values
}

const foldStatuses = (events: readonly MembershipEvent[]): Map<string, string> => {
  const statuses = new Map<string, string>()
  for (const { kind, peer } of events) {
    if (kind === 'forgotten') statuses.delete(peer)
    else statuses.set(peer, kind === 'failed' || kind === 'left' ? kind : 'alive')
  }
  return statuses
}

const peerNames = writers.map((name) => `${name}:7000`)

/** Splits each subscription's updates into one list per peer and key. */
const byKey = (subscriptions: readonly Seen[][]): Seen[][] =>
  subscriptions.flatMap((updates) =>
    peerNames.flatMap((peer) => keys.map((key) => updates.filter((seen) => seen.peer === peer && seen.key === key))),
  )

test(
  'folding updates$ reproduces entries, no matter when the subscription started',
  always(({ subscriptions, reader }) => {
    for (const updates of subscriptions) {
      for (const peer of peerNames) expect(fold(updates, peer)).toEqual(reader.entries(peer))
    }
  }),
)

test(
  'an update\'s "previous" is the last value that the subscription received for that key',
  always(({ subscriptions }) => {
    for (const updates of byKey(subscriptions)) {
      expect(updates.map(({ previous }) => previous)).toEqual(updates.map((_, i) => updates[i - 1]?.value))
    }
  }),
)

test(
  'updates$ replaces or removes each value by its expiresAt, or within a second of resuming from a pause',
  always(({ subscriptions, cluster, pauses }) => {
    const roundingMs = 1.5 // `expiresAt` is rounded, and timers round up
    const dueAt = (expiresAt: number): number => {
      const pause = pauses.findLast(({ from }) => from <= expiresAt + roundingMs)
      if (pause === undefined) return expiresAt
      let heldUntil = pause.until + 1000
      for (const { from, until } of pauses) if (from > pause.from && from <= heldUntil) heldUntil += until - from
      return Math.max(expiresAt, heldUntil)
    }
    const isLate = ({ expiresAt = Infinity }: Seen, i: number, updates: readonly Seen[]): boolean =>
      (updates[i + 1]?.at ?? cluster.now()) > dueAt(expiresAt) + roundingMs
    expect(byKey(subscriptions).flatMap((updates) => updates.filter(isLate))).toEqual([])
  }),
)

test(
  'peers$ equals a fold of membership$, and values$ equals a fold of updates$ for live peers',
  always(({ subscriptions, membership, peers, values }) => {
    const statuses = foldStatuses(membership)
    expect(new Map([...peers.at(-1)!].map(([name, { status }]) => [name, status]))).toEqual(statuses)
    for (const updates of subscriptions) {
      const liveValue = (peer: string) =>
        statuses.get(peer) === 'alive' ? fold(updates, peer).get('lease:1') : undefined
      expect(peerNames.map((peer) => values.at(-1)!.get(peer))).toEqual(peerNames.map(liveValue))
    }
  }),
)

test(
  'family$ matches values$ for each of its keys',
  always(({ reader, families }) => {
    const byKey = keys.map((key) => [key, record(reader.values$(key).pipe(take(1)))[0]!] as const)
    expect([...families.at(-1)!]).toEqual(byKey.filter(([, values]) => values.size > 0))
    expect(families.at(-1)).not.toEqual(families.at(-2))
  }),
)
