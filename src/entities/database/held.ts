import { EMPTY, map, type Observable, of, timeout } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { HeldEntity } from '../backend.js'
import { lookUpTimeoutMs } from '../inspection/entity-status.js'
import { replicasIn, ownerIn, shardOf } from '../cluster/replica-set.js'
import type { StoreRow } from '../../storage/store.js'
import type { Database } from './database.js'
import { decodeRow, noRow } from './row.js'

/** The process must answer a look-up in time, also if its store does not. */
const maxLoadMs = lookUpTimeoutMs - 1000

/**
 * An entity for a look-up. The owner reads the row, and so does the next process, in case the owner hangs. The read takes no turn,
 * because the queue of turns may be the problem.
 */
export const heldInStore$ = (id: string, database: Database, context: EntitiesContext): Observable<HeldEntity> => {
  const { placement, scheduler } = context
  const replicaSet = placement.replicaSetOf(shardOf(id))
  if (!replicasIn(replicaSet).includes(placement.self)) return EMPTY
  const isServing = ownerIn(replicaSet) === placement.self
  const unread: HeldEntity = { isServing, durableStorage: { kind: 'store', loadMs: null }, record: undefined }
  const startMs = scheduler.now()
  return database.load$([id]).pipe(
    map((reply): HeldEntity => {
      if (reply.kind === 'store-failed') return unread
      const loadMs = Math.round(scheduler.now() - startMs)
      return { isServing, durableStorage: { kind: 'store', loadMs }, record: recordOf(reply.value.rows.get(id)) }
    }),
    timeout({ first: maxLoadMs, with: () => of(unread), scheduler }),
  )
}

const recordOf = (stored: StoreRow | undefined): HeldEntity['record'] => {
  if (stored === undefined) return noRow.record
  const decoded = decodeRow(stored)
  return decoded.kind === 'row' ? decoded.row.record : undefined
}
