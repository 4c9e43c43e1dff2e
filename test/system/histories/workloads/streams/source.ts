import type { Observable } from 'rxjs'
import { z } from 'zod'

/** The value that all sources hold. */
export interface Item {
  /** Two items are equal if their ids are. */
  readonly id: string
  /** Empty when it is written. A subscriber tries to add a tag to the items that it gets. */
  readonly tags: string[]
  /** The time to live with which the item is written. */
  readonly ttlMs?: number | undefined
  /** The strict schema refuses a draft. */
  readonly isDraft?: boolean
}

/** The schema of some processes. Like most validators it copies its input, and it has a default. */
export const strictItem = z.object({
  id: z.string(),
  tags: z.array(z.string()),
  ttlMs: z.number().optional(),
  isDraft: z.literal(false).default(false),
})

/** Few keys, so that the writes collide. */
export const keys = ['item:1', 'item:2', 'item:3'] as const

export type Key = (typeof keys)[number]

export const isKey = (key: string | undefined): key is Key => keys.includes(key as Key)

export type State = ReadonlyMap<string, Item>

export interface Change {
  readonly key: string
  /** `undefined` if the key has no value any more. */
  readonly value: Item | undefined
  /** `'not told'` if this kind of event has no such field. */
  readonly previous: Item | undefined | 'not told'
}

interface StreamBase {
  readonly name: string
  /** What the getters of the source show of the state that this stream follows. */
  readonly read: () => State
}

export interface StateStream extends StreamBase {
  readonly states$: Observable<State>
}

export interface ChangeStream extends StreamBase {
  readonly changes$: Observable<Change>
  /** Either the stream first emits the current values as changes, or it continues from a read just before the subscription. */
  readonly beginsWith: 'the current values' | 'a read'
}

export type Stream = StateStream | ChangeStream

/** The states of which several sources hold a copy. */
export type Subject = 'the values of the live members' | 'the shared map' | 'the list of presence'

/** An adapter: one source of keyed state in one process, in the terms that the laws use. */
export interface Source {
  readonly name: 'node' | 'observer' | 'shared map' | 'presence' | 'page' | 'Gossiper'
  /** Before that, its streams need not emit. */
  readonly isReady: () => boolean
  /** Whether the strict schema applies to all that it shows. */
  readonly isStrict: () => boolean
  readonly streams: readonly Stream[]
  readonly copies: Partial<Record<Subject, () => State>>
  /** Sets a key, or deletes it if there is no item. An observer and a page cannot write. */
  readonly write?: (key: Key, item: Item | undefined) => void
}

/** The state with these entries. It skips those without a value. */
export const stateOf = (entries: Iterable<readonly [key: string, value: unknown]>): State =>
  new Map([...entries].filter((entry): entry is [string, Item] => entry[1] !== undefined))
