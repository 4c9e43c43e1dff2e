/** Encodes an entity as a row of the store. docs/internals/protocol.md describes the format. */
import * as t from 'io-ts'
import { Format, versionOf } from '../../../gossip/for-features.js'
import { parseJson } from '../../../lib/pure/json.js'
import { struct } from '../cluster/rpcs.js'
import { UsedKeys } from '../runtime/idempotency.js'
import { absent, DeliveryState, type EntityRecord, PoisonTimer, WaitingEvent } from '../runtime/record.js'
import type { StoreRow } from '../../storage/for-features.js'
import { firstEventMs } from '../runtime/outbox/events.js'

export const rowFormat = new Format('entity-row', 1)

/** Lets a retry of a batch get the original results. A row keeps one record for each caller, for its last batch. */
const deduplicationRecord = t.intersection([
  t.type({
    caller: t.string,
    number: t.number,
    /** The JSON of a `Result[]`, for the first commands of the batch. */
    results: t.string,
    /** When the record expires, in Unix ms. The caller has stopped retrying by then. */
    untilMs: t.number,
  }),
  t.partial({
    /** Whether the results may contain data of an entity that has been deleted since. */
    isOfDeletedEntity: t.boolean,
  }),
])

/** All parts of a row that have no column of their own. */
const meta = struct(
  { format: t.literal(rowFormat.version) },
  {
    revision: t.number,
    watermark: t.number,
    deduplicationRecords: t.readonlyArray(deduplicationRecord),
    timers: t.record(t.string, t.number),
    timerSeeds: t.record(t.string, t.string),
    events: t.readonlyArray(WaitingEvent),
    lastSequence: t.number,
    delivery: DeliveryState,
    poisonTimers: t.readonlyArray(PoisonTimer),
    usedKeys: UsedKeys,
  },
)

export type DeduplicationRecord = t.TypeOf<typeof deduplicationRecord>

/** A decoded row. */
export interface Row extends Pick<StoreRow, 'version' | 'dueMs'> {
  /** Rises with each change, so a lower one shows that the store has lost a commit. It is at least the time of that change in Unix ms. */
  readonly revision: number
  readonly record: EntityRecord
  readonly deduplicationRecords: readonly DeduplicationRecord[]
  /** The highest batch number among the expired deduplication records. Any batch up to this number may have been applied. */
  readonly watermark: number
}

/** The row of an id that has never been written. */
export const noRow: Row = {
  record: absent,
  version: 0,
  revision: 0,
  dueMs: null,
  deduplicationRecords: [],
  watermark: 0,
}

/**
 * A batch of this caller with a higher number has certainly not been applied. The caller's own record is newer than all
 * its expired ones, so the row's watermark applies only to callers without a record.
 */
export const watermarkFor = (row: Pick<Row, 'deduplicationRecords' | 'watermark'>, caller: string): number =>
  row.deduplicationRecords.find((record) => record.caller === caller)?.number ?? row.watermark

/** The empty parts are left out, so an old tombstone has nothing but its revision and its watermark. */
export const encodeRow = (
  id: string,
  { version, revision, dueMs, record, watermark, deduplicationRecords }: Row,
): StoreRow => {
  const fields: Required<t.TypeOf<typeof meta>> = {
    format: rowFormat.version,
    revision,
    watermark,
    deduplicationRecords: deduplicationRecords.length > 0 ? deduplicationRecords : undefined,
    timers: Object.keys(record.timers).length > 0 ? record.timers : undefined,
    timerSeeds: Object.keys(record.timerSeeds).length > 0 ? record.timerSeeds : undefined,
    events: record.events.length > 0 ? record.events : undefined,
    lastSequence: record.lastSequence > 0 ? record.lastSequence : undefined,
    delivery: record.events.length > 0 ? record.delivery : undefined,
    poisonTimers: record.poisonTimers.length > 0 ? record.poisonTimers : undefined,
    usedKeys: record.usedKeys === absent.usedKeys ? undefined : record.usedKeys,
  }
  const { eventKind, eventDueMs } = eventQueueOf(record)
  return { id, version, state: record.state, dueMs, eventKind, eventDueMs, meta: JSON.stringify(fields) }
}

/** From this age of a claim on, polls make the owner check that the runner still exists. */
const checkClaimAfterMs = 3000
const claimQueuePrefix = 'grapevine-rx:claimed by '

export const isClaimQueue = (eventKind: string): boolean => eventKind.startsWith(claimQueuePrefix)

/** Each runner's rows have a queue of their own. So they can stay due without hiding other rows, and need no renewal. */
const eventQueueOf = (record: EntityRecord): Pick<StoreRow, 'eventKind' | 'eventDueMs'> => {
  const [event] = record.events
  const { claim } = record.delivery
  if (event === undefined) return { eventKind: null, eventDueMs: null }
  if (claim === undefined) return { eventKind: event.kind, eventDueMs: firstEventMs(record) }
  return { eventKind: claimQueuePrefix + claim.runner, eventDueMs: claim.atMs + checkClaimAfterMs }
}

export type DecodedRow =
  | { readonly kind: 'row'; readonly row: Row }
  /** `format` is the version that the row names. */
  | { readonly kind: 'unreadable'; readonly format: unknown }

export const decodeRow = (stored: StoreRow | undefined): DecodedRow => {
  if (stored === undefined) return { kind: 'row', row: noRow }
  const { version, state, dueMs } = stored
  const json = parseJson(stored.meta)
  const hasValidColumns =
    Number.isSafeInteger(version) && version > 0 && (state === null || parseJson(state) !== undefined)
  if (!hasValidColumns || !meta.is(json)) return { kind: 'unreadable', format: versionOf(json) }
  const { revision = 0, watermark = 0, deduplicationRecords = noRow.deduplicationRecords } = json
  const record = {
    state,
    timers: json.timers ?? absent.timers,
    timerSeeds: json.timerSeeds ?? absent.timerSeeds,
    events: json.events ?? absent.events,
    lastSequence: json.lastSequence ?? absent.lastSequence,
    delivery: json.delivery ?? absent.delivery,
    poisonTimers: json.poisonTimers ?? absent.poisonTimers,
    usedKeys: json.usedKeys ?? absent.usedKeys,
  }
  return { kind: 'row', row: { version, revision, dueMs, record, watermark, deduplicationRecords } }
}
