import type { Json } from '../lib/json.js'
import type { Entry } from './entry.js'

/** A change of one key that subscribers see. */
export interface Change {
  readonly key: string
  readonly kind: 'set' | 'deleted' | 'expired'
  readonly version: number
  /** The new value of a `set`, else `null`. */
  readonly value: Json
  /** The value before the change; `undefined` if there was none. */
  readonly previous: Json | undefined
  /** When a `set` expires on the monotonic clock; `Infinity` for never. */
  readonly deadlineMs: number
}

/** The change when `after` replaces `before`; `undefined` if subscribers see no difference. */
export const changeBetween = (before: Entry | undefined, after: Entry): Change | undefined => {
  const previous = before?.kind === 'set' ? before : undefined
  if (after.kind !== 'set' && previous === undefined) return undefined
  if (after.kind === 'set' && previous?.version === after.version) return undefined
  const { key, kind, version, value, deadlineMs } = after
  return { key, kind, version, value, previous: previous?.value, deadlineMs }
}
