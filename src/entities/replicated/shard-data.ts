/** How the contents of a shard travel: as changes to the backup, and as pages to a new replica. */
import * as t from 'io-ts'
import { Process } from '../cluster/replica-set.js'
import { struct } from '../cluster/rpcs.js'
import { StateUpdate } from '../runtime/patches.js'
import { encodedRecord, type RecordDiff, recordDiff } from '../runtime/record.js'

/**
 * A random number that identifies one line of a shard's history. Within a branch, a newer replica has all committed
 * changes of an older one. A failover that cannot guarantee this begins a new branch.
 */
export const Branch = t.number
export type Branch = number

/** V8 stores integers below this limit without allocating them. */
const branchCount = 2 ** 30

export const newBranch = (random: () => number): Branch => Math.floor(random() * branchCount)

const Ids = t.readonlyArray(t.string)

/** The last batch of a caller that the shard has applied. A retry gets the same results. */
const deduplicationRecord = {
  caller: Process,
  number: t.number,
  /** The JSON of a `Result[]`, for the first commands of the batch. The owner has not applied the others. */
  results: t.string,
}
export type DeduplicationRecord = t.TypeOfProps<typeof deduplicationRecord>

const Written = t.intersection([t.type({ id: t.string }), recordDiff(StateUpdate)])
export type Written<State = string | null> = RecordDiff<State> & { readonly id: string }

/** One entry of a shard's replication log. On the wire, a large state is a patch. */
export const ShardChange = struct(
  {},
  {
    written: t.readonlyArray(Written),
    /** Entities that were used but not changed. Their idle time begins again. */
    used: Ids,
    /** Idle entities and old tombstones. They leave no trace, so a merge may restore them. */
    evicted: Ids,
    deduplicationRecord: struct(deduplicationRecord),
    /** The callers whose deduplication records have expired. */
    expiredCallers: t.readonlyArray(Process),
  },
)
export type ShardChange<State = string | null> = Omit<t.TypeOf<typeof ShardChange>, 'written'> & {
  readonly written?: readonly Written<State>[] | undefined
}

/** An entity in a page. Its times are durations, so the clocks of the two machines need not agree. */
const EntityRow = t.intersection([
  encodedRecord,
  struct(
    { id: t.string, branch: Branch, epoch: t.number, version: t.number, changedAgoMs: t.number, usedAgoMs: t.number },
    { origin: t.string },
  ),
])
export type EntityRow = t.TypeOf<typeof EntityRow>

/** A part of a replica. */
export const Page = struct({
  entities: t.readonlyArray(EntityRow),
  deduplicationRecords: t.readonlyArray(struct({ ...deduplicationRecord, usedAgoMs: t.number })),
  isLast: t.boolean,
})
export type Page = t.TypeOf<typeof Page>
