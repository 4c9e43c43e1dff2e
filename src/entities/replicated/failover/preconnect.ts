import { type Observable, startWith } from 'rxjs'
import { perform } from '../../../core/lib/operators.js'
import type { Process } from '../../cluster/replica-set.js'
import type { ReplicatedContext } from '../context.js'
import { pingRpc } from '../rpcs.js'

/** In a larger cluster, most pairs of processes share no replica, so their connections would stay unused. */
const maxProcesses = 16

/**
 * Connects to each process as soon as it is live. Never completes.
 *
 * A failover finds its voters one after the other, and a response needs a connection of its own. Commands would wait for all those
 * handshakes in turn, which take longer than the failover itself.
 */
export const preconnect$ = ({ placement, rpcs }: ReplicatedContext): Observable<never> => {
  let known: readonly Process[] = []
  const pingNewProcesses = (): void => {
    const { live, self } = placement
    const added =
      live.length > maxProcesses ? [] : live.filter((process) => process !== self && !known.includes(process))
    known = live
    for (const process of added) rpcs.ask(process, pingRpc, null, () => undefined)
  }
  return placement.changed$.pipe(startWith(undefined), perform(pingNewProcesses))
}
