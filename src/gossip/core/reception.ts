import { merge, type Observable, Subject } from 'rxjs'
import { withoutStaleLeases } from './expiry/stale-leases.js'
import { recordJoinProgress } from './joining/joining.js'
import { checkOwnName } from './joining/name-claim.js'
import { filterMap, perform } from '../../lib/pure/operators.js'
import { type Arrival, hasOnlyWrites, incomingDeltas, type Merged } from './replication/incoming-deltas.js'
import type { Outcome, ExchangeReply } from './rounds/exchange.js'
import type { NodeState } from './state/node-state.js'
import type { Admitted } from './state/routing.js'

/**
 * The order in which a member receives a message:
 *
 * 1. `gate` refuses it, answers it, or lets it pass.
 * 2. A reply or a refusal goes to the exchange that waits for it (`pendingExchanges`), and returns here as the outcome of that exchange.
 * 3. `withoutStaleLeases` cuts the expiring values that may be out of date after a pause of this node.
 * 4. `incomingDeltas` merges the message into the replicas.
 * 5. `checkOwnName` and `recordJoinProgress` complete the state.
 * 6. The parts on `control$` see the message.
 * 7. The parts on `merged$` see it.
 * 8. The parts on `outcomes$` see the outcome.
 *
 * The statements of this class give that order, and the order of subscriptions does not. No part may rely on its place among the
 * subscribers of one stream.
 */
export class Reception {
  readonly #replies = new Subject<ExchangeReply>()
  readonly #control = new Subject<Merged>()
  readonly #merged = new Subject<Merged>()
  readonly #outcomes = new Subject<Outcome>()

  /** The merged messages, except for those that only bring writes. Few parts need those, so a write takes a short path. */
  readonly control$ = this.#control.asObservable()
  readonly merged$ = this.#merged.asObservable()
  /** The outcomes of all exchanges that this node has started. */
  readonly outcomes$ = this.#outcomes.asObservable()

  constructor(private readonly state: NodeState) {}

  /** Steps 3 to 7, for the messages that have passed the gate, and for the replies from `takeOutcome`. */
  receive$(admitted$: Observable<Admitted>): Observable<never> {
    const arrivals$ = withoutStaleLeases(merge(admitted$.pipe(filterMap(unrequested)), this.#replies), this.state)
    return incomingDeltas(arrivals$, this.state).pipe(perform((merged) => this.#announce(merged)))
  }

  /** Steps 3 to 7 if the outcome is a reply, and then step 8. */
  takeOutcome(outcome: Outcome): void {
    if (outcome.kind === 'replied') this.#replies.next(outcome)
    this.#outcomes.next(outcome)
  }

  #announce(merged: Merged): void {
    if (!hasOnlyWrites(merged)) {
      checkOwnName(this.state, merged)
      recordJoinProgress(this.state, merged)
      this.#control.next(merged)
    }
    this.#merged.next(merged)
  }
}

const unrequested = (admitted: Admitted): Arrival | undefined =>
  admitted.kind === 'message' && admitted.message.type !== 'reply' ? admitted : undefined
