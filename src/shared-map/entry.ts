import * as t from 'io-ts'
import type { Json } from '../index.js'

/** The latest write of a key. Without a value it is a deletion. */
export interface Entry {
  /** Unix time in microseconds, and higher than the stamp of the entry that the writer replaced: a hybrid logical clock per key. */
  readonly stamp: number
  readonly value?: Json
  /** Unix ms. */
  readonly expiresAt?: number
}

export const stampCodec = t.refinement(t.number, Number.isSafeInteger)
const entryCodec = t.type({ stamp: stampCodec, expiresAt: t.union([t.number, t.undefined]) })

export const isEntry = (json: unknown): json is Entry => entryCodec.is({ expiresAt: undefined, ...(json as object) })

export const toStamp = (wallMs: number): number => Math.floor(wallMs) * 1000

/** Positive if `a` wins, 0 if both are the same write. The content decides between equal stamps, so that all nodes agree. */
export const compareEntries = (a: Entry, b: Entry): number => {
  if (a === b || a.stamp !== b.stamp) return a.stamp - b.stamp
  const [one, other] = [JSON.stringify(a), JSON.stringify(b)]
  return one === other ? 0 : one > other ? 1 : -1
}

/** `undefined` if the entry is a deletion or has expired. */
export const valueAt = (entry: Omit<Entry, 'stamp'> | undefined, wallMs: number): Json | undefined =>
  (entry?.expiresAt ?? Infinity) > wallMs ? entry?.value : undefined
