// Jobs without a store. A node sends its claim to every live replica of the records, and each answers with the best claim that it knows.
// Of two competing nodes, at least one therefore learns of the other, and all nodes order claims alike. This needs no bound on latency.
// It is not consensus, though: each side of a partition accepts its own claim.
import {
  combineLatest,
  concat,
  debounceTime,
  defer,
  distinctUntilChanged,
  EMPTY,
  filter,
  interval,
  map,
  type Observable,
  of,
  startWith,
  switchMap,
  take,
  tap,
} from 'rxjs'
import { backoffMs } from '../../lib/pure/backoff.js'
import { afterSteps$ } from '../common/waits.js'
import type { Job, JobBackend } from './job.js'
import { interrupted, type RunRecord } from './record.js'

const dayMs = 86_400_000
/** How long an attempt may block its process if the job has no `timeoutMs`. It doubles with each interruption. */
const gracePeriod = { firstMs: 60_000, maxMs: dayMs }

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

  // A node that takes no work does this, too, because a newer node may never have known the runner.
  failover$: (job, running) =>
    lostRunner$(job, running).pipe(
      take(1),
      filter(() => job.context.replica.isCurrent()), // this process may have been paused while it waited
      switchMap((status) =>
        status === 'unresponsive' && job.options.timeoutMs !== undefined
          ? job.failAttempt$(running, `${running.node} was unresponsive for longer than "timeoutMs"`)
          : job.write$(running, interrupted(running, { isGraceful: status === 'left' })),
      ),
    ),
}

/** The record may derive from that of a peer with a store, so the write removes `isStored`. */
const write$ = (
  { context: { records }, key, options }: Job,
  { isStored: _, ...record }: RunRecord,
): Observable<never> =>
  defer(() => {
    records.write(key, record, records.expiryOf(record, options.keepMs))
    return EMPTY
  })

/**
 * What the failure detector knows about the process that makes an attempt.
 *
 * - `left`: it has shut down gracefully.
 * - `crashed`: its port refuses connections or is unreachable, or another process has its name.
 * - `unresponsive`: it has failed, but its port accepts connections, so the job may only be blocking its event loop.
 */
type RunnerStatus = 'running' | 'left' | 'crashed' | 'unresponsive'

const runnerStatus$ = (job: Job, { node, processId }: RunRecord): Observable<RunnerStatus> => {
  const { gossip, namespace, replica } = job.context
  const byMembership$ = combineLatest([gossip.peers$, namespace.isCurrent$(node)]).pipe(
    map(([peers, isCurrent]): RunnerStatus => {
      const { status, lastFailure } = peers.get(node) ?? {}
      if (status === 'left') return 'left'
      // The runner's registration may still be on its way, so only current values prove that a live peer is another process.
      if (status === 'alive') return isCurrent ? 'crashed' : 'running'
      const { refused = 0, unreachableFrom = [] } = lastFailure?.evidence ?? {}
      return node === gossip.name || refused + unreachableFrom.length > 0 ? 'crashed' : 'unresponsive'
    }),
  )
  const isRegistered = (): boolean => replica.replicaSet.live.get(node)?.id === processId
  return replica.replicaSet.changed$.pipe(
    switchMap(() => (job.hasRole && !isRegistered() ? byMembership$ : of('running' as const))),
    debounceTime(0, namespace.scheduler), // the streams may disagree within a step of the node
    distinctUntilChanged(),
  )
}

/** Emits when the runner has left or crashed, or has been unresponsive for the whole grace period. */
const lostRunner$ = (job: Job, running: RunRecord): Observable<RunnerStatus> => {
  const graceMs = job.options.timeoutMs ?? backoffMs(running.interruptions + 1, gracePeriod)
  const warning = `${running.node} is unresponsive, but its process may exist: "${job.idOf(running.atMs)}" may block it, so this node waits for up to ${graceMs / 1000} s`
  // A pause of this process does not count. The runner may recover during it, and this node would not know.
  const steps = Math.ceil(graceMs / 1000)
  const grace$ = afterSteps$(steps, Math.ceil(graceMs / steps), job.context.namespace.scheduler)
  return runnerStatus$(job, running).pipe(
    tap((status) => job.setRunnerWarning(status === 'unresponsive' ? warning : undefined)),
    switchMap((status) => {
      if (status === 'running') return EMPTY
      return status === 'unresponsive' ? grace$.pipe(map(() => status)) : of(status)
    }),
  )
}
