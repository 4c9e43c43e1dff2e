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

/** One timer serves all lost leases, so an `expire` may come this much after its time. */
const checkIntervalMs = 250

export interface Lease {
  readonly peer: string
  readonly key: string
  readonly value: Json
  /** Unix ms. */
  readonly expiresAt: number
}

/**
 * The values with an expiry that have ended early, because a process restarted or was forgotten. As in the old package, each gets its
 * `expire` at its expiry, unless its key is set again before.
 */
export class LostLeases {
  readonly #byPeer = new Map<string, Map<string, Lease>>()
  readonly #added = new BehaviorSubject<void>(undefined)

  constructor(private readonly expire: (lease: Lease) => void) {}

  add(lease: Lease): void {
    const leases = this.#byPeer.get(lease.peer) ?? new Map<string, Lease>()
    this.#byPeer.set(lease.peer, leases.set(lease.key, lease))
    this.#added.next()
  }

  delete(peer: string, key: string): void {
    const leases = this.#byPeer.get(peer)
    leases?.delete(key)
    if (leases?.size === 0) this.#byPeer.delete(peer)
  }

  /** Expires the leases while the node runs. It waits for the initial values, which may have renewals from before the start. */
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
