import {
  endWith,
  filter,
  ignoreElements,
  interval,
  merge,
  type Observable,
  type SchedulerLike,
  share,
  Subject,
  takeUntil,
  tap,
} from 'rxjs'
import type { Diagnostic as Reported, Failure, Heartbeat, MembershipEvent, Pressure, Round } from '../core/events.js'
import type { PeerName } from '../core/protocol/message.js'
import type { Effect } from '../core/step.js'
import { KeyedSubject } from '../lib/keyed-subject.js'
import { type Diagnostic, withSeverity } from './diagnostic.js'
import { isReserved } from './namespace.js'
import type { TypedValues } from './typed-values.js'
import type { PhiSample, Update } from './types.js'

/** A published value has changed. */
export interface KeyChange {
  /** `undefined` for this node. */
  readonly peer?: PeerName
  readonly key: string
}

/** Turns the effects of a node into the streams of the application. All are hot and replay nothing. */
export class Streams<V extends object> {
  readonly #updates = new Subject<Update<V>>()
  readonly #keyChanges = new Subject<KeyChange>()
  readonly #changesByKey = new KeyedSubject<KeyChange>()
  readonly #membership = new Subject<MembershipEvent>()
  readonly #peerChanges = new Subject<void>()
  readonly #selfChanges = new Subject<void>()
  readonly #diagnostics = new Subject<Diagnostic>()
  readonly #rounds = new Subject<Round>()
  readonly #heartbeats = new Subject<Heartbeat>()
  readonly #pressure = new Subject<Pressure>()
  readonly #phi = new Subject<PhiSample>()

  /** Updates of the application's keys and of reserved keys. */
  readonly allUpdates$ = this.#updates.asObservable()
  readonly updates$ = this.#updates.pipe(filter(({ key }) => !isReserved(key)))
  /** The changes of the application's keys, on all members. */
  readonly keyChanges$ = this.#keyChanges.pipe(filter(({ key }) => !isReserved(key)))
  readonly membership$ = this.#membership.asObservable()
  readonly failures$ = this.#membership.pipe(filter((event): event is Failure => event.kind === 'failed'))
  /** Emits after each change of the peer table. */
  readonly peerChanges$ = this.#peerChanges.asObservable()
  /** Emits when this node gets its address, when the address changes, and when the node drains. */
  readonly selfChanges$ = this.#selfChanges.asObservable()
  readonly diagnostics$ = this.#diagnostics.asObservable()
  readonly rounds$ = this.#rounds.asObservable()
  readonly heartbeats$ = this.#heartbeats.asObservable()
  readonly pressure$ = this.#pressure.asObservable()
  readonly phi$ = this.#phi.asObservable()

  constructor(private readonly values: TypedValues<V>) {}

  /** The changes of one key, on all members. A subscriber costs nothing when other keys change. */
  changesOf$(key: string): Observable<KeyChange> {
    return this.#changesByKey.of$(key)
  }

  /** Emits an effect on the matching stream, if there is one. */
  emit(effect: Effect): void {
    switch (effect.kind) {
      case 'update': {
        const { update, refused } = this.values.update(effect.update)
        if (update !== undefined) {
          this.#updates.next(update)
          this.#changeKey(update)
        }
        if (refused !== undefined) this.report(refused)
        return
      }
      case 'own-update':
        return this.#changeKey(effect)
      case 'membership':
        return this.#membership.next(effect.event)
      case 'peers':
        return this.#peerChanges.next()
      case 'diagnostic':
        return this.report(effect.diagnostic)
      case 'round':
        return this.#rounds.next(effect.round)
      case 'heartbeat':
        return this.#heartbeats.next(effect.heartbeat)
      case 'pressure':
        return this.#pressure.next(effect.pressure)
      case 'phi':
        return this.#phi.next(effect.phis)
      case 'send':
      case 'reply':
      case 'joined':
      case 'draining':
      case 'yielded': // the application sees these three in the status
    }
  }

  changeSelf(): void {
    this.#selfChanges.next()
  }

  report(reported: Reported): void {
    this.#diagnostics.next(withSeverity(reported))
  }

  /** Completes all streams except `diagnostics$`, which also reports writes that come after the stop. */
  complete(): void {
    this.#updates.complete()
    this.#keyChanges.complete()
    this.#changesByKey.complete()
    this.#membership.complete()
    this.#peerChanges.complete()
    this.#selfChanges.complete()
    this.#rounds.complete()
    this.#heartbeats.complete()
    this.#pressure.complete()
    this.#phi.complete()
  }

  #changeKey(change: KeyChange): void {
    if (this.#keyChanges.observed) this.#keyChanges.next(change)
    this.#changesByKey.next(change.key, change)
  }
}

/**
 * Samples of phi, one each `intervalMs` from the first subscription on. A node computes phi only when asked, so this calls `ask`
 * while somebody is subscribed; the sample then arrives on `samples$`.
 *
 * Shared; completes with `samples$`.
 */
export function phiSamples(
  samples$: Observable<PhiSample>,
  ask: () => void,
  intervalMs: number,
  scheduler: SchedulerLike,
): Observable<PhiSample> {
  const end$ = samples$.pipe(ignoreElements(), endWith('end'))
  const asking$ = interval(intervalMs, scheduler).pipe(tap(ask), ignoreElements(), takeUntil(end$))
  return merge(samples$, asking$).pipe(share())
}
