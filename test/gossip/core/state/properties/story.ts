import * as fc from 'fast-check'
import { missingDelta } from '../../../../../src/gossip/core/state/digests/comparison.js'
import { packDelta } from '../../../../../src/gossip/core/state/digests/scuttle-depth.js'
import type { Delta } from '../../../../../src/gossip/core/state/messages/message.js'
import { ExpiryDeadlines } from '../../../../../src/gossip/core/state/maps/deadlines.js'
import type { EntryChange } from '../../../../../src/gossip/core/state/maps/entry.js'
import { OwnPeer } from '../../../../../src/gossip/core/state/own/own-peer.js'
import { digestRowOf } from '../../../../../src/gossip/core/state/maps/peer-state.js'
import type { Replica } from '../../../../../src/gossip/core/state/peers/replica.js'
import { jsonSizes } from '../../../../../src/gossip/network/wire/peer-state.js'
import { addressOf, delta, replicaOf } from '../../support/make.js'
import { generationAt, testSettings } from '../../support/settings.js'

/** One event in a story about a writer and its replicas. Node 0 is the writer. */
export type Step =
  | { readonly kind: 'set'; readonly key: string; readonly size: number; readonly expiresInMs: number }
  | { readonly kind: 'delete'; readonly key: string }
  | { readonly kind: 'advance'; readonly ms: number }
  | { readonly kind: 'collect' | 'restart' }
  /** `send` puts a delta in transit, whereas `sync` delivers it immediately. */
  | { readonly kind: 'send' | 'sync'; readonly from: number; readonly to: number }
  | { readonly kind: 'deliver' | 'repeat' | 'lose'; readonly index: number }

const key = fc.constantFrom('a', 'b', 'c', '__proto__')
const node = fc.constantFrom(0, 0, 1, 2, 3)
const index = fc.nat(12)
const expiresInMs = fc.oneof({ weight: 2, arbitrary: fc.constant(Infinity) }, fc.integer({ min: 1, max: 1500 }))
const stepOfGeneration: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc.record({ kind: fc.constant('set'), key, size: fc.constantFrom(1, 100, 200), expiresInMs }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('delete'), key }) },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('advance'), ms: fc.integer({ min: 1, max: 700 }) }) },
  { weight: 2, arbitrary: fc.constant({ kind: 'collect' }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constantFrom('send', 'send', 'sync'), from: node, to: node }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('deliver'), index }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom('repeat', 'lose'), index }) },
)

export const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 150, arbitrary: stepOfGeneration },
  { weight: 1, arbitrary: fc.constant<Step>({ kind: 'restart' }) },
)

/** The byte budget for a delta, which fits one or two entries. */
const deltaBytes = 500

/** A replica, and the changes that its subscribers have seen. */
export interface Copy {
  readonly replica: Replica
  readonly changes: EntryChange[]
}

/**
 * Simulates a writer (`owner`) and three replicas. Deltas can be lost, duplicated and reordered, as they can be across
 * multiple connections.
 */
export class Story {
  owner = ownerOf(0)
  readonly copies = new Map<number, Copy>()
  /** Every value ever written, keyed by generation and version. */
  readonly written = new Map<string, { readonly key: string; readonly value: string }>()
  /** Every delta that was sent. */
  readonly sent: Delta[] = []
  readonly #inTransit: { readonly to: number; readonly delta: Delta }[] = []
  #nowMs = 0

  /** @param maxEntries The maximum number of keys per replica. */
  constructor(private readonly maxEntries = Infinity) {}

  take(step: Step): void {
    switch (step.kind) {
      case 'set':
        return this.#set(step.key, `${this.written.size} ${'x'.repeat(step.size)}`, step.expiresInMs)
      case 'delete':
        return void this.owner.write({ key: step.key, value: undefined, deadlineMs: Infinity, bytes: 0 }, this.#nowMs)
      case 'advance':
        return this.#advance(step.ms)
      case 'collect':
        return this.owner.collect(this.#nowMs)
      case 'restart':
        this.#advance(1)
        this.owner = ownerOf(this.#nowMs)
        return
      case 'send':
      case 'sync': {
        const delta = this.#pack(step.from, step.to)
        if (delta === undefined) return
        return step.kind === 'sync' ? this.#merge(step.to, delta) : void this.#inTransit.push({ to: step.to, delta })
      }
      default: {
        const index = step.index % Math.max(1, this.#inTransit.length)
        const [found] = step.kind === 'repeat' ? this.#inTransit.slice(index) : this.#inTransit.splice(index, 1)
        if (found !== undefined && step.kind !== 'lose') this.#merge(found.to, found.delta)
      }
    }
  }

  #set(key: string, value: string, expiresInMs: number): void {
    const { owner } = this
    owner.write({ key, value, deadlineMs: this.#nowMs + expiresInMs, bytes: jsonSizes.entry(key, value) }, this.#nowMs)
    this.written.set(`${owner.generation} ${owner.maxVersion}`, { key, value })
  }

  #advance(ms: number): void {
    this.#nowMs += ms
    const nowMs = this.#nowMs
    const due = ({ entries }: OwnPeer | Replica) => [...entries].filter(({ deadlineMs }) => deadlineMs <= nowMs)
    for (const entry of due(this.owner)) this.owner.expire(entry, nowMs)
    for (const { replica, changes } of this.copies.values())
      changes.push(...due(replica).flatMap((entry) => replica.copy.expire(entry) ?? []))
  }

  /** Builds the delta that node `from` would send in response to node `to`'s digest row. */
  #pack(from: number, to: number): Delta | undefined {
    const source = from === 0 ? this.owner : this.copies.get(from)?.replica
    if (source === undefined || to === 0 || to === from) return undefined
    const target = this.copies.get(to)?.replica
    const missing = missingDelta(source, target && digestRowOf(target, this.#nowMs))
    const packed = missing && packDelta(missing, deltaBytes, jsonSizes, this.#nowMs)?.delta
    if (packed !== undefined) this.sent.push(packed)
    return packed
  }

  #merge(to: number, incoming: Delta): void {
    const { generation } = incoming
    if (generation > (this.copies.get(to)?.replica.generation ?? 0)) {
      this.copies.set(to, { replica: replicaOf(delta({ name: 'owner', generation })), changes: [] })
    }
    const { replica, changes } = this.copies.get(to)!
    if (replica.generation === generation)
      changes.push(...replica.apply(incoming, this.maxEntries, this.#nowMs).changes)
  }
}

const ownerOf = (startMs: number): OwnPeer =>
  new OwnPeer('owner', addressOf('owner'), generationAt(startMs), new ExpiryDeadlines(), jsonSizes, {
    ...testSettings,
    tombstoneGraceMs: 300,
  })
