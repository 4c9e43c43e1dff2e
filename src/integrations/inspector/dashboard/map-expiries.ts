import { Injectable } from '@angular/core'
import type { ClusterFeedMessage } from '../../../gossip/feed/message.js'

/** Tracks when the shared maps' values expire, on the browser's clock. */
@Injectable({ providedIn: 'root' })
export class MapExpiries {
  readonly #byMap = new Map<string, Map<string, number>>()

  expiresAt(map: string, key: string): number | undefined {
    return this.#byMap.get(map)?.get(key)
  }

  receive({ maps = [] }: ClusterFeedMessage, nowMs: number): void {
    for (const { name, isWhole, set, deleted, ttls = [] } of maps) {
      const expiries = (isWhole ? undefined : this.#byMap.get(name)) ?? new Map<string, number>()
      for (const key of [...deleted, ...set.map(([key]) => key)]) expiries.delete(key)
      for (const { key, remainingMs } of ttls) expiries.set(key, nowMs + remainingMs)
      this.#byMap.set(name, expiries)
    }
  }
}
