import { simulatedPort } from 'grapevine-rx/testing'
import { AsyncSubject, defer, filter, firstValueFrom, map, merge, repeat, takeUntil, takeWhile, timer } from 'rxjs'
import type { History, Process } from './history.js'
import type { Application, Run } from './workload.js'

/** The DNS name that lists all running processes. It is the seed of each. */
const service = 'pods'

/** Starts and ends the processes of a history, as Kubernetes does. */
export class Platform {
  readonly #controls = new Map<Process, { readonly end: () => void; readonly isUp: Promise<unknown> }>()

  constructor(
    private readonly history: History,
    private readonly run: Run,
    private readonly actEveryMs: number,
    private readonly leaveTimeoutMs?: number,
  ) {}

  /** Starts a process, by default on a new host. */
  start(host = `n${this.history.processes.length}`): Process {
    const { history } = this
    const { cluster, processes } = history
    cluster.network.setDns(service, [...history.running.map((other) => other.host), host])
    const gossip = cluster.prepare(host, { seeds: [service] })
    const ended$ = new AsyncSubject<void>()
    const process: Process = {
      id: host + "'".repeat(processes.filter((earlier) => earlier.host === host).length),
      host,
      name: `${host}:${simulatedPort}`,
      gossip,
      time: cluster.time(host),
      ended$,
      startMs: history.nowMs,
      readyMs: Infinity,
      leaveMs: Infinity,
      endMs: Infinity,
      wasKilled: false,
      diagnostics: [],
      membership: [],
    }
    processes.push(process)
    history.note(`${process.id} starts`)
    const end = (): void => {
      if (process.endMs !== Infinity) return
      process.endMs = history.nowMs
      history.note(`${process.id} ${process.wasKilled ? 'is killed' : 'ends'}`)
      if (!process.wasKilled && process.leaveMs === Infinity)
        history.violate('no node stops by itself', `${process.id}: ${String(gossip.status.reason)}`)
      cluster.network.setDns(
        service,
        history.running.map((other) => other.host),
      )
      ended$.next()
      ended$.complete()
    }
    this.#record(process)
    const isReady = this.#runApplication(process, this.run.start(process))
    this.#controls.set(process, { end, isUp: firstValueFrom(merge(isReady, ended$)) })
    // Subscribed last, so that the application still records what the library reports when the node stops.
    gossip.status$.subscribe({ complete: () => queueMicrotask(end) })
    cluster.run(host)
    return process
  }

  /** Resolves when the application is ready, or the process has ended. */
  async untilUp(process: Process): Promise<void> {
    await this.#controls.get(process)!.isUp
  }

  /** Sends SIGTERM, which a paused process handles when it resumes. */
  terminate(process: Process): void {
    process.time.whenRunning(() => {
      if (process.endMs !== Infinity) return
      process.leaveMs = this.history.nowMs
      this.history.note(`${process.id} begins to leave`)
      void process.gossip.leave({ timeoutMs: this.leaveTimeoutMs })
    })
  }

  kill(process: Process): void {
    process.wasKilled = true
    this.#controls.get(process)!.end()
    this.history.cluster.crash(process.host)
  }

  #record({ id, gossip, ended$, diagnostics, membership }: Process): void {
    const { history } = this
    gossip.diagnostics$.pipe(takeUntil(ended$)).subscribe((diagnostic) => {
      diagnostics.push({ ...diagnostic, atMs: history.nowMs })
      // The text after the semicolon is advice.
      history.note(`${id} reports ${diagnostic.kind}: ${diagnostic.message.split(';')[0]}`)
    })
    gossip.membership$.subscribe((event) => membership.push({ ...event, atMs: history.nowMs }))
    gossip.membership$
      .pipe(filter(({ kind }) => kind === 'failed' || kind === 'recovered'))
      .subscribe(({ kind, peer }) => history.note(`${id} sees ${peer} ${kind}`))
  }

  async #runApplication(process: Process, { ready, act }: Application): Promise<void> {
    const { history, actEveryMs } = this
    // An application may still work after it has begun to leave, as a server does for its last requests.
    const lastWorkMs = history.dice.one([0, 300, 1500])
    if (lastWorkMs > 0) process.gossip.delayLeave('application', timer(lastWorkMs, process.time))
    if (history.plan.delaysReady) process.gossip.delayReady('application', ready)
    try {
      await Promise.all([ready, process.gossip.ready()])
    } catch (cause) {
      if (!process.wasKilled) history.violate('each process becomes ready', `${process.id}: ${String(cause)}`)
      return
    }
    process.readyMs = history.nowMs
    history.note(`${process.id} is ready`)
    defer(() => timer(history.dice.between(0, 2 * actEveryMs), process.time))
      .pipe(
        repeat(),
        map(() => history.nowMs),
        takeWhile((nowMs) => nowMs < Math.min(history.quietMs, process.leaveMs + lastWorkMs)),
        takeUntil(process.ended$),
      )
      .subscribe(act)
  }
}
