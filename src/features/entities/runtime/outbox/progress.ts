/** How the report of a runner changes the outbox of an entity. */
import * as t from 'io-ts'
import { struct } from '../../cluster/rpcs.js'
import { type DeliveryState, type EntityRecord, noDelivery } from '../record.js'

/** What has happened under a claim. Applying the same progress twice changes nothing. */
export const Progress = struct(
  { claimId: t.string },
  {
    /** The sequence number of the last event that has succeeded or become a dead letter. */
    doneUpTo: t.number,
    /** Ends the claim. */
    end: t.union([
      struct({ kind: t.literal('released') }),
      /** An attempt of the event with this sequence number has failed. Attempts count from 1. */
      struct({ kind: t.literal('failed'), sequence: t.number, attempt: t.number, retryInMs: t.number }),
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
  if (end === undefined) return record
  const { claim, failures = 0 } = record.delivery
  if (claim?.id === claimId) return { ...record, delivery: { ...deliveryAfter(end, record, nowMs), claim: undefined } }
  if (end.kind === 'released') return withoutCrashOf(claimId, record)
  // A failure counts without the claim, too. Otherwise each attempt of a runner that is cut off would count as a crash.
  const isNewFailure = end.kind === 'failed' && end.attempt > failures
  return isNewFailure ? { ...record, delivery: deliveryAfter(end, record, nowMs) } : record
}

/** A runner that releases a revoked claim has not crashed. */
const withoutCrashOf = (claimId: string, record: EntityRecord): EntityRecord => {
  const { crashes = 0, revokedClaims = [] } = record.delivery
  if (!revokedClaims.includes(claimId)) return record
  const others = revokedClaims.filter((id) => id !== claimId)
  return { ...record, delivery: { ...record.delivery, crashes: crashes - 1, revokedClaims: others } }
}

const withoutEventsUpTo = (sequence: number | undefined, record: EntityRecord): EntityRecord => {
  const index = record.events.findIndex((event) => event.sequence === sequence)
  if (index === -1) return record
  const events = record.events.slice(index + 1)
  const { claim, poisonUpTo } = record.delivery
  return { ...record, events, delivery: events.length === 0 ? noDelivery : { claim, poisonUpTo } }
}

const deliveryAfter = (
  end: ClaimEnd,
  { delivery, events, lastSequence }: EntityRecord,
  nowMs: number,
): DeliveryState => {
  const { claim, failures = 0, crashes = 0, revokedClaims = [], poisonUpTo } = delivery
  switch (end.kind) {
    case 'released':
      return delivery
    case 'failed':
      // A former runner may have delivered that event meanwhile.
      if (events[0]?.sequence !== end.sequence) return delivery
      return {
        claim,
        failures: Math.max(failures, end.attempt),
        retryAtMs: Math.ceil(nowMs + end.retryInMs),
        poisonUpTo,
      }
    case 'crashed':
      return {
        ...delivery,
        crashes: crashes + 1,
        revokedClaims: revokedClaims.concat(claim?.id ?? []),
        poisonUpTo: lastSequence,
      }
  }
}
