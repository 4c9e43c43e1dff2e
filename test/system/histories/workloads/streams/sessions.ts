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
 * Starts a map whose keys change and expire together, and a pipe that often throws and resubscribes. Nothing reads this
 * map, because a `User`'s reads would process every due expiry and so excuse the pipe for missing them.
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
