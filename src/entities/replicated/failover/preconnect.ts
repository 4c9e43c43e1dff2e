import { defer, ignoreElements, merge, type Observable, startWith, takeUntil, timer } from 'rxjs'
import { perform } from '../../../core/lib/operators.js'
import type { Placement } from '../../cluster/placement.js'
import type { Process } from '../../cluster/replica-set.js'
import type { ReplicatedContext } from '../context.js'
import { pingRpc } from '../rpcs.js'

/** In a larger cluster, most pairs of processes share no replica, so their connections would stay unused. */
const maxProcesses = 16
/** Exceeds the handshakes between any two regions. Without it, an unanswered ping would keep a process unready. */
const connectTimeoutMs = 5000

const peersToConnect = ({ live, self }: Placement): readonly Process[] =>
  live.length > maxProcesses ? [] : live.filter((process) => process !== self)

/**
 * Connects to each process as soon as it is live. Never completes.
 *
 * A failover finds its voters one after the other, and a response needs a connection of its own. Commands would wait for all those
 * handshakes in turn, which take longer than the failover itself.
 */
export const preconnect$ = ({ placement, rpcs }: ReplicatedContext): Observable<never> => {
  let known: readonly Process[] = []
  const pingNewProcesses = (): void => {
    const added = peersToConnect(placement).filter((process) => !known.includes(process))
    known = placement.live
    for (const process of added) rpcs.ask(process, pingRpc, null, () => undefined)
  }
  return placement.changed$.pipe(startWith(undefined), perform(pingNewProcesses))
}

/** Pings the same peers as `preconnect$`. Completes when each ping has succeeded or failed, or after `connectTimeoutMs`. */
export const whenConnected$ = ({ placement, rpcs, scheduler }: ReplicatedContext): Observable<never> =>
  defer(() => merge(...peersToConnect(placement).map((process) => rpcs.ask$(process, pingRpc, null)))).pipe(
    ignoreElements(),
    takeUntil(timer(connectTimeoutMs, scheduler)),
  )
