import { type Observable, type SchedulerLike, startWith, switchMap, takeUntil, tap, throttleTime, timer } from 'rxjs'
import { type Address, formatAddress } from '../../../lib/pure/address.js'
import { filterMap, handle, ofKind } from '../../../lib/pure/operators.js'
import { pickOne } from '../../../lib/pure/random.js'
import type { Outcome, Request } from '../rounds/exchange.js'
import { seedRequest } from '../rounds/gossip-rounds.js'
import { type DigestState, takeLargestDigest } from '../state/digests/digest.js'
import type { State } from '../state/node-state.js'

/** For this many rounds after our address changes, we assume that unresponsive peers have moved too. */
const searchRounds = 5

/**
 * Handles changes to our address. A move is neither a restart nor a failure. It bumps our version like a write, so
 * gossip carries the new address to every node.
 *
 * If all nodes moved at once, a seed's hostname is the only way to find them, so this emits seed requests while
 * exchanges keep failing.
 */
export const handleAddressChanges = (
  addresses$: Observable<Address>,
  outcomes$: Observable<Outcome>,
  state: DigestState & State<'seeds' | 'joining'>,
  scheduler: SchedulerLike,
): Observable<Request> => {
  const { own, seeds, random, settings, journal } = state
  const moveTo = (address: Address): void => {
    const former = formatAddress(own.address)
    const current = formatAddress(address)
    own.moveTo(address)
    const message = `this machine's address changed from ${former} to ${current}; notifying peers`
    journal.report({ kind: 'address-changed', message, address: current })
  }
  const search$ = outcomes$.pipe(
    ofKind('late', 'unreachable'),
    startWith(undefined),
    throttleTime(settings.evaluationIntervalMs, scheduler, { leading: true, trailing: true }),
    takeUntil(timer(searchRounds * settings.roundIntervalMs, scheduler)),
  )
  return addresses$.pipe(
    tap(moveTo),
    switchMap(() => search$),
    filterMap(() => pickOne(random, seeds.others)),
    handle(({ address }, emit) => emit(seedRequest(state, address, takeLargestDigest(state)))),
  )
}
