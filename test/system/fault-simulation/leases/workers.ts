import { concat, defer, type Observable, repeat, Subscription, switchMap, take, takeWhile, tap, timer } from 'rxjs'
import type { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'
import { Dice } from '../simulation/dice.js'
import type { Fault } from '../simulation/simulation.js'
import { type Lease, type LeaseChecker, type Process, renewMs, ttlMs } from './checker.js'

/** Lets each process of a simulation work on jobs, as the README's worker does, and shows the checker what all of them see. */
export class Workers {
  readonly #dice: Dice
  readonly #running = new Map<string, { readonly process: Process; readonly work: Subscription }>()

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly checker: LeaseChecker,
    private readonly jobsEach: number,
  ) {
    this.#dice = new Dice(cluster.random)
  }

  /** Gives work to a process that has just started. */
  employ(host: string): void {
    const process = this.checker.started(host)
    const work = new Subscription()
    this.#running.set(host, { process, work })
    this.cluster.gossip(host).diagnostics$.subscribe()
    this.cluster.gossip(host).updates$.subscribe((update) => this.checker.saw(process, update))
    const idle$ = defer(() => timer(this.#dice.between(1, renewMs), this.cluster.time(host)))
    const jobs$ = idle$.pipe(
      switchMap(() => this.#job$(process)),
      repeat(),
    )
    for (let i = 0; i < this.jobsEach; i++) work.add(jobs$.subscribe())
  }

  /** Call it before the fault is applied. A worker that leaves finishes its jobs, and one that hangs or crashes loses them. */
  expect(fault: Fault): void {
    const worker = 'node' in fault ? this.#running.get(fault.node) : undefined
    if (worker === undefined) return
    const { process, work } = worker
    if (fault.kind === 'resume') return this.checker.resumed(process)
    if (fault.kind === 'pause') return this.checker.paused(process)
    if (fault.kind === 'leave') for (const lease of this.checker.heldBy(process)) this.#finish(lease)
    else this.checker.paused(process)
    process.hasEnded = true
    this.#running.delete(process.host)
    work.unsubscribe()
  }

  /** Most jobs finish. Some get stuck on a worker that is otherwise healthy. */
  #job$(process: Process): Observable<unknown> {
    const { cluster } = this
    const time = cluster.time(process.host)
    const lease = this.checker.taken(process)
    const isHeld = (): boolean => lease.state === 'held'
    const renewals$ = timer(0, renewMs, time).pipe(
      takeWhile(isHeld),
      take(this.#dice.between(1, this.#dice.one([3, 30, 300, 300]))),
      tap(() => {
        lease.writtenMs = cluster.now()
        cluster.gossip(process.host).set(lease.key, lease.writtenMs, { ttlMs })
      }),
    )
    const end$ = timer(this.#dice.between(0, renewMs), time).pipe(
      takeWhile(isHeld),
      tap(() => {
        if (this.#dice.chance(0.8)) this.#finish(lease)
        else lease.state = 'abandoned'
      }),
    )
    return concat(renewals$, end$)
  }

  #finish(lease: Lease): void {
    lease.state = 'deleted'
    lease.writtenMs = this.cluster.now()
    this.cluster.gossip(lease.writer.host).delete(lease.key)
  }
}
