/** How the report of a runner changes the outbox of an entity. */
import * as t from 'io-ts'
import { struct } from '../../cluster/rpcs.js'
import type { EntityRecord } from '../record.js'
import { type DeliveryState, noDelivery } from '../record-parts.js'

/** What has happened under a claim. Applying the same progress twice changes nothing. */
export const Progress = struct(
  { claimId: t.string },
  {
    /** The sequence number of the last event that has succeeded or become a dead letter. */
    doneUpTo: t.number,
    /** Ends the claim. */
    end: t.union([
      struct({ kind: t.literal('released') }),
      /** The event with this sequence number has failed. */
      struct({ kind: t.literal('failed'), sequence: t.number, retryInMs: t.number }),
      /** The owner reports this for a runner that it has lost. */
      struct({ kind: t.literal('crashed') }),
    ]),
  },
)
export type Progress = t.TypeOf<typeof Progress>
export type ClaimEnd = NonNullable<Progress['end']>

export const applyProgress = (before: EntityRecord, progress: Progress, nowMs: number): EntityRecord => {
  const { claimId, doneUpTo, end } = progress
  // A success counts even if its runner has lost the claim, because that prevents further duplicates.
  const record = withoutEventsUpTo(doneUpTo, before)
  if (end === undefined || record.delivery.claim?.id !== claimId) return record
  return { ...record, delivery: deliveryAfter(end, record, nowMs) }
}

const withoutEventsUpTo = (sequence: number | undefined, record: EntityRecord): EntityRecord => {
  const index = record.events.findIndex((event) => event.sequence === sequence)
  if (index === -1) return record
  const events = record.events.slice(index + 1)
  const { claim, suspectUpTo } = record.delivery
  return { ...record, events, delivery: events.length === 0 ? noDelivery : { claim, suspectUpTo } }
}

const deliveryAfter = (
  end: ClaimEnd,
  { delivery, events, lastSequence }: EntityRecord,
  nowMs: number,
): DeliveryState => {
  const { failures = 0, crashes = 0, suspectUpTo } = delivery
  switch (end.kind) {
    case 'released':
      return { ...delivery, claim: undefined }
    case 'failed':
      // A former runner may have delivered that event meanwhile.
      if (events[0]?.sequence !== end.sequence) return { ...delivery, claim: undefined }
      return { failures: failures + 1, retryAtMs: Math.ceil(nowMs + end.retryInMs), suspectUpTo }
    case 'crashed':
      return { ...delivery, claim: undefined, crashes: crashes + 1, suspectUpTo: lastSequence }
  }
}
