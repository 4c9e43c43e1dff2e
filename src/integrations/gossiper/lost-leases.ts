import {
  BehaviorSubject,
  exhaustMap,
  filter,
  interval,
  map,
  type Subscription,
  switchMap,
  takeUntil,
  takeWhile,
} from 'rxjs'
import type { AnyValues, Gossip, Json } from '../../gossip/index.js'

/** How often lost leases are checked. They all share one timer, so `expire` can be late by up to this interval. */
const checkIntervalMs = 250

export interface Lease {
  readonly peer: string
  readonly key: string
  readonly value: Json
  /** Unix ms. */
  readonly expiresAt: number
}

/**
 * Tracks leases (values with a TTL) that were dropped early because their process restarted or was forgotten. To match
 * npm `grapevine` 1.x, we still emit `expire` at the original time, unless the key is set again first.
 */
export class LostLeases {
  readonly #byPeer = new Map<string, Map<string, Lease>>()
  readonly #added = new BehaviorSubject<void>(undefined)

  constructor(private readonly expire: (lease: Lease) => void) {}

  add(lease: Lease): void {
    this.#byPeer.getOrInsertComputed(lease.peer, () => new Map()).set(lease.key, lease)
    this.#added.next()
  }

  delete(peer: string, key: string): void {
    const leases = this.#byPeer.get(peer)
    leases?.delete(key)
    if (leases?.size === 0) this.#byPeer.delete(peer)
  }

  /**
   * Expires leases while the node runs. Waits for the peers' initial values first. Otherwise, we could emit `expire`
   * for a lease that its owner renewed while this process's node was stopped.
   */
  follow(gossip: Gossip<AnyValues>): Subscription {
    const { scheduler, clock } = gossip.namespace('gossiper')
    const checks$ = gossip.membersKnown$.pipe(
      switchMap(() => this.#added),
      exhaustMap(() =>
        interval(checkIntervalMs, scheduler).pipe(
          map(() => this.#byPeer.size),
          takeWhile((peerCount) => peerCount > 0),
        ),
      ),
      takeUntil(gossip.status$.pipe(filter((status) => status === 'stopped'))),
    )
    return checks$.subscribe(() => this.#expireUntil(clock().wallMs))
  }

  #expireUntil(nowMs: number): void {
    for (const leases of this.#byPeer.values()) {
      for (const lease of leases.values()) {
        if (lease.expiresAt > nowMs) continue
        this.delete(lease.peer, lease.key)
        this.expire(lease)
      }
    }
  }
}
