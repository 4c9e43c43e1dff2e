/** What a row of the store means. docs/internals/protocol.md describes the format. */
import * as t from 'io-ts'
import { Format, versionOf } from '../../lib/format.js'
import { absent, type EntityRecord } from '../runtime/record.js'
import type { StoreRow } from '../../storage/store.js'

export const rowFormat = new Format('entity-row', 1)

/** Proves that a batch has been applied. A row keeps the last deduplication record of each caller. */
const deduplicationRecord = t.type({
  caller: t.string,
  number: t.number,
  /** The JSON of a `Result[]`, for the first commands of the batch. */
  results: t.string,
  /** When the caller has certainly given the batch up, in Unix ms. */
  untilMs: t.number,
})

const meta = t.intersection([
  t.type({ format: t.literal(rowFormat.version) }),
  t.partial({
    watermark: t.number,
    deduplicationRecords: t.array(deduplicationRecord),
    timers: t.record(t.string, t.number),
    events: t.array(t.type({ key: t.string, atMs: t.number, json: t.string })),
  }),
])

export type RowDeduplicationRecord = t.TypeOf<typeof deduplicationRecord>

/** An entity with all that its row holds. */
export interface Row extends EntityRecord, Pick<StoreRow, 'version' | 'dueMs'> {
  readonly deduplicationRecords: readonly RowDeduplicationRecord[]
  /** The highest number among the deduplication records that the row has dropped. A batch up to this number may have been applied. */
  readonly watermark: number
}

/** An id that has never been written. */
export const noRow: Row = { ...absent, version: 0, dueMs: null, deduplicationRecords: [], watermark: 0 }

/** The empty parts are left out, so an old tombstone has nothing but its watermark. */
export const encodeRow = (
  id: string,
  { version, state, dueMs, watermark, deduplicationRecords, timers, events }: Row,
): StoreRow => {
  const parts = {
    format: rowFormat.version,
    watermark,
    ...(deduplicationRecords.length > 0 && { deduplicationRecords }),
    ...(Object.keys(timers).length > 0 && { timers }),
    ...(events.length > 0 && { events }),
  }
  return { id, version, state, dueMs, meta: JSON.stringify(parts) }
}

export type DecodedRow =
  | { readonly kind: 'row'; readonly row: Row }
  /** `format` is the version that the row names. */
  | { readonly kind: 'unreadable'; readonly format: unknown }

export const decodeRow = (stored: StoreRow): DecodedRow => {
  const { version, state, dueMs } = stored
  const json = parsed(stored.meta)
  const hasValidColumns =
    Number.isSafeInteger(version) && version > 0 && (state === null || parsed(state) !== undefined)
  if (!hasValidColumns || !meta.is(json)) return { kind: 'unreadable', format: versionOf(json) }
  const {
    watermark = 0,
    deduplicationRecords = noRow.deduplicationRecords,
    timers = noRow.timers,
    events = noRow.events,
  } = json
  return { kind: 'row', row: { version, state, dueMs, watermark, deduplicationRecords, timers, events } }
}

/** `undefined` unless the value is a JSON text. */
const parsed = (text: unknown): unknown => {
  try {
    return typeof text === 'string' ? JSON.parse(text) : undefined
  } catch {
    return undefined
  }
}
