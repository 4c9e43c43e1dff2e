import { createSharedMap, type SharedMapChange } from 'grapevine-rx/shared-map'
import { tap } from 'rxjs'
import type { History, Process } from '../../history.js'
import type { Application } from '../../workload.js'
import { laws, PipeError, retryPipeErrors } from './laws.js'
import { keys } from './source.js'

export interface Sessions extends Application {
  readonly check: () => void
}

/**
 * A map whose keys change and expire together, with a pipe that often throws and subscribes again. Nothing reads this map. The reads of
 * a `User` find all due expiries, and so would excuse the pipe for missing them.
 */
export const startSessions = (history: History, { id, gossip }: Process): Sessions => {
  const { dice } = history
  const sessions = createSharedMap(gossip, 'sessions')
  const missed = new Set<SharedMapChange>()
  const handle = (change: SharedMapChange): void => {
    missed.delete(change)
    history.count(`changes of sessions: ${change.kind}`)
    if (dice.chance(0.3)) throw new PipeError()
  }
  sessions.changes$.subscribe((change) => missed.add(change))
  sessions.changes$.pipe(tap(handle), retryPipeErrors()).subscribe()
  return {
    ready: sessions.ready(),
    act: () => {
      const ttlMs = dice.one([500, 2000])
      if (dice.chance(0.3)) for (const key of keys) sessions.delete(key)
      else for (const key of keys) sessions.set(key, history.nowMs, { ttlMs })
    },
    check: () => {
      for (const { kind, key } of missed)
        history.violate(`shared map: ${laws.retry}`, `${id} has missed "${kind}" of ${key}`)
    },
  }
}
