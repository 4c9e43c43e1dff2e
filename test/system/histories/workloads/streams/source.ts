import type { Observable } from 'rxjs'
import { z } from 'zod'

/** The type of value that every source holds. */
export interface Item {
  /** Items are compared by id. */
  readonly id: string
  /**
   * Always empty when written. Subscribers try to add a tag, to check that mutating an item can't affect the source.
   */
  readonly tags: string[]
  /** The TTL that the item is written with. */
  readonly ttlMs?: number | undefined
  /** The strict schema rejects drafts. */
  readonly isDraft?: boolean
}

/** The strict schema, which only some processes use. It has a default and, like most validators, copies its input. */
export const strictItem = z.object({
  id: z.string(),
  tags: z.array(z.string()),
  ttlMs: z.number().optional(),
  isDraft: z.literal(false).default(false),
})

/** There are only a few keys, so that writes collide. */
export const keys = ['item:1', 'item:2', 'item:3'] as const

export type Key = (typeof keys)[number]

export const isKey = (key: string | undefined): key is Key => keys.includes(key as Key)

export type State = ReadonlyMap<string, Item>

export interface Change {
  readonly key: string
  /** The new value, or `undefined` if the key was removed. */
  readonly value: Item | undefined
  /** The previous value, or `'not told'` if this kind of event doesn't include it. */
  readonly previous: Item | undefined | 'not told'
}

interface StreamBase {
  readonly name: string
  /** Reads the state that this stream tracks, using the source's getters. */
  readonly read: () => State
}

export interface StateStream extends StreamBase {
  readonly states$: Observable<State>
}

export interface ChangeStream extends StreamBase {
  readonly changes$: Observable<Change>
  /**
   * Whether the stream starts by emitting the current values as changes, or continues from a read made just before
   * subscribing.
   */
  readonly beginsWith: 'the current values' | 'a read'
}

export type Stream = StateStream | ChangeStream

/** The kinds of state that several sources hold copies of. */
export type Subject = 'the values of the live members' | 'the shared map' | 'the list of presence'

/** Adapts one source of keyed state in one process to the interface that the laws are checked against. */
export interface Source {
  readonly name: 'node' | 'observer' | 'shared map' | 'presence' | 'page' | 'Gossiper'
  /** Whether the source is ready. Until it is, its streams don't have to emit. */
  readonly isReady: () => boolean
  /** Whether the strict schema applies to everything that the source exposes. */
  readonly isStrict: () => boolean
  readonly streams: readonly Stream[]
  readonly copies: Partial<Record<Subject, () => State>>
  /** Sets a key, or deletes it if `item` is `undefined`. Observers and browser clients can't write. */
  readonly write?: (key: Key, item: Item | undefined) => void
}

/** Builds a state from entries, skipping those whose value is `undefined`. */
export const stateOf = (entries: Iterable<readonly [key: string, value: unknown]>): State =>
  new Map([...entries].filter((entry): entry is [string, Item] => entry[1] !== undefined))
