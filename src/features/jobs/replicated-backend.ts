// The backend for jobs without a store. We send our claim to every live replica, and each replies with the best claim
// it has seen. If two nodes compete, at least one finds out about the other. All nodes order claims the same way (see
// `compareRecords`), so they agree on which one must back off. This works at any latency, but it isn't consensus: each
// side of a partition accepts its own claim.
import {
  combineLatest,
  concat,
  debounceTime,
  defer,
  distinctUntilChanged,
  EMPTY,
  endWith,
  filter,
  interval,
  map,
  merge,
  type Observable,
  of,
  repeat,
  startWith,
  switchMap,
  take,
  tap,
  timer,
} from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import { backoffMs } from '../../lib/pure/backoff.js'
import { filterMap } from '../../lib/pure/operators.js'
import { afterSteps$ } from '../common/waits.js'
import type { Job, JobBackend } from './job.js'
import { interrupted, type RunRecord } from './record.js'

const dayMs = 86_400_000
/** How long an attempt may block its process if the job has no `timeoutMs`. It doubles with each interruption. */
const gracePeriod = { firstMs: 60_000, maxMs: dayMs }
/** The pause between two checks of whether an unresponsive runner has exited. */
const exitCheckMs = 1000

export const replicatedBackend: JobBackend = {
  isCommitted: () => true,
  refresh$: () => of('current'),
  write$: (job, _previous, record) => write$(job, record),
  failOnRefusal$: () => EMPTY,

  claim$: (job, claim) => {
    const { namespace, replica, records } = job.context
    // This lease lasts as long as the process. The daily write only keeps the record from expiring.
    const expired$ = interval(dayMs, namespace.scheduler).pipe(
      startWith('now'),
      switchMap(() => write$(job, { ...claim, state: 'started' })),
    )
    return concat(write$(job, claim), replica.confirm$(job.key)).pipe(
      filter(() => records.isOwn(job.key) && records.last(job.key)?.state === 'claimed'),
      map(() => ({ expired$ })),
    )
  },

  // Watch the runner even if we aren't accepting work. Nodes that join long after it crashed never hear of it,
  // so they can't tell a crash from a blocked event loop and would wait out the whole grace period.
  failover$: (job, running) =>
    lostRunner$(job, running).pipe(
      take(1),
      filter(() => job.context.replica.isCurrent()), // the process may have paused while we were waiting
      switchMap((status) =>
        status === 'unresponsive' && job.options.timeoutMs !== undefined
          ? job.failAttempt$(running, `${running.node} was unresponsive for longer than "timeoutMs"`)
          : job.write$(running, interrupted(running, { isGraceful: status === 'left' })),
      ),
    ),
}

/** Writes a record, dropping any `isStored` flag inherited from a peer that has a store. */
const write$ = (
  { context: { records }, key, options }: Job,
  { isStored: _, ...record }: RunRecord,
): Observable<never> =>
  defer(() => {
    records.write(key, record, records.expiryOf(record, options.keepMs))
    return EMPTY
  })

/**
 * What the failure detector knows about the process running an attempt.
 *
 * - `left`: it shut down gracefully.
 * - `crashed`: its port is unreachable or refuses connections, or another process has taken its name.
 * - `unresponsive`: it was declared failed but still accepts connections, so the job may just be blocking its event
 *   loop.
 */
type RunnerStatus = 'running' | 'left' | 'crashed' | 'unresponsive'

const runnerStatus$ = (job: Job, { node, processId }: RunRecord): Observable<RunnerStatus> => {
  const { gossip, namespace, replica } = job.context
  const byMembership$ = combineLatest([gossip.peers$, namespace.isCurrent$(node)]).pipe(
    map(([peers, isCurrent]): RunnerStatus => {
      const { status, lastFailure } = peers.get(node) ?? {}
      if (status === 'left') return 'left'
      // The node is alive, but the runner's process isn't in our replica set. Either the node has restarted, or its
      // registration hasn't reached us yet. We can rule out the latter once we're up to date with that node.
      if (status === 'alive') return isCurrent ? 'crashed' : 'running'
      const { refused = 0, unreachableFrom = [] } = lastFailure?.evidence ?? {}
      return node === gossip.name || refused + unreachableFrom.length > 0 ? 'crashed' : 'unresponsive'
    }),
  )
  const isRegistered = (): boolean => replica.replicaSet.live.get(node)?.id === processId
  return replica.replicaSet.changed$.pipe(
    switchMap(() => (job.hasRole && !isRegistered() ? byMembership$ : of('running' as const))),
    debounceTime(0, namespace.scheduler), // membership and the replica set emit separately, so wait for both
    distinctUntilChanged(),
  )
}

/**
 * Emits once an unresponsive runner turns out to be gone. We only probe a runner that we never saw alive. Probes from
 * every node could fill a blocked process's accept queue, and on some systems its port would then look closed.
 */
const exitedRunner$ = ({ context: { replica, namespace } }: Job, { node }: RunRecord): Observable<RunnerStatus> =>
  defer(() => (replica.gossip.peers.has(node) ? EMPTY : namespace.exchange$(node))).pipe(
    endWith('checked'),
    repeat({ delay: () => timer(exitCheckMs, namespace.scheduler) }),
    filterMap(() => {
      const runner = hostFor(replica.gossip).knownPeer(node)
      if (runner?.status === 'left') return 'left'
      return runner?.liveness.hasExited === true ? 'crashed' : undefined
    }),
  )

/** Emits when the runner has left or crashed, or has been unresponsive for the whole grace period. */
const lostRunner$ = (job: Job, running: RunRecord): Observable<RunnerStatus> => {
  const graceMs = job.options.timeoutMs ?? backoffMs(running.interruptions + 1, gracePeriod)
  const warning = `${running.node} is unresponsive, but "${job.idOf(running.atMs)}" may just be blocking its event loop; waiting up to ${graceMs / 1000} s for it to recover`
  // Don't count time when we were paused, because the runner could have recovered without our noticing.
  const steps = Math.ceil(graceMs / 1000)
  const grace$ = afterSteps$(steps, Math.ceil(graceMs / steps), job.context.namespace.scheduler)
  return runnerStatus$(job, running).pipe(
    tap((status) => job.setRunnerWarning(status === 'unresponsive' ? warning : undefined)),
    switchMap((status) => {
      if (status === 'running') return EMPTY
      return status === 'unresponsive' ? merge(grace$.pipe(map(() => status)), exitedRunner$(job, running)) : of(status)
    }),
  )
}
