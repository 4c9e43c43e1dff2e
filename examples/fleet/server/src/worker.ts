import { createGossip, shutDownOnSignal } from 'grapevine-rx'
import { ofFamily } from 'grapevine-rx/operators'
import { catchError, EMPTY, filter, finalize, map, mergeMap, NEVER, takeWhile, tap, timer } from 'rxjs'
import { lease$ } from './leases.js'
import { options } from './options.js'
import { jobOf } from './schema.js'

const { LEASE_MS = 10_000, WORK_MS = 10_000 } = process.env
const gossip = createGossip({ ...options, name: process.argv[2], roles: ['worker'] })
const running = new Set<string>()

/** Stands in for real work, which must be idempotent: a job can run twice. */
const percent$ = timer(0, 1000).pipe(
  map((seconds) => Math.floor((100 * seconds * 1000) / Number(WORK_MS))),
  takeWhile((percent) => percent < 100),
)

const run$ = (job: string) => {
  console.log(`${gossip.name} started ${job}`)
  running.add(job)
  const leaveDelay = gossip.delayLeave(job, NEVER) // a graceful shutdown waits until we unsubscribe
  return lease$(job, percent$, Number(LEASE_MS)).pipe(
    tap({ complete: () => console.log(`${gossip.name} finished ${job}`) }),
    catchError((error: unknown) => {
      console.error(`${gossip.name} gave up on ${job}`, error)
      return EMPTY // let this lease expire, and keep running the other jobs
    }),
    finalize(() => {
      running.delete(job)
      leaveDelay.unsubscribe()
    }),
  )
}

gossip.updates$
  .pipe(
    ofFamily('offer:*'),
    filter(({ value }) => value?.worker === gossip.name && gossip.isReady),
    map(({ key }) => jobOf(key)),
    filter((job) => !running.has(job)),
    mergeMap(run$),
  )
  .subscribe(gossip.sink())

shutDownOnSignal(gossip, { delayMs: 0 })
void gossip.start()
