import { EMPTY, map, type Observable, of, timeout } from 'rxjs'
import type { EntitiesContext } from '../context.js'
import type { HeldEntity } from '../backend.js'
import { lookUpTimeoutMs } from '../inspection/entity-status.js'
import { replicasIn, ownerIn } from '../cluster/replica-set.js'
import type { StoreRow } from '../../storage/store.js'
import type { Database } from './database.js'
import { decodeRow } from './row.js'

/** The process must answer an inspection in time, even if its store does not. */
const maxLoadMs = lookUpTimeoutMs - 1000

/**
 * Loads an entity for inspection. The owner reads the row, and so does the next process, in case the owner hangs. The
 * read bypasses the turn queue, because that queue may be the problem.
 */
export const heldInStore$ = (id: string, database: Database, context: EntitiesContext): Observable<HeldEntity> => {
  const { placement, scheduler } = context
  const replicaSet = placement.replicaSetOfEntity(id)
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
  const decoded = decodeRow(stored)
  return decoded.kind === 'row' ? decoded.row.record : undefined
}
