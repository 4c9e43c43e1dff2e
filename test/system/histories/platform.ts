import {
  AsyncSubject,
  defer,
  filter,
  firstValueFrom,
  map,
  merge,
  NEVER,
  type Observable,
  observeOn,
  repeat,
  type SchedulerLike,
  BehaviorSubject,
  switchMap,
  takeUntil,
  takeWhile,
  timer,
} from 'rxjs'
import { simulatedPort } from '../../../src/tools/testing/simulated-cluster.js'
import type { History, Process } from './history.js'
import type { Application, Run } from './workload.js'

/** The DNS name that resolves to all running processes. They use it as their default seed. */
export const service = 'pods'

/** The default lifetime of a process in a restart loop. It's shorter than any lease in a store. */
const shortLifeMs = 12_000

const machines = ['m1', 'm2', 'm3']

/** Where to start a process. */
export interface Start {
  /** Defaults to a new host. */
  readonly host?: string | undefined
  /** If this is omitted or the machine is switched off, the one with the fewest processes is used. */
  readonly machine?: string | undefined
}

/** Starts and stops a history's processes, the way Kubernetes would. */
export class Platform {
  readonly #controls = new Map<Process, { readonly end: () => void; readonly isUp: Promise<unknown> }>()
  readonly #switchedOff = new Set<string>()
  /** The extra load from users, as a multiple of the normal load. */
  readonly #extraLoad = new BehaviorSubject(0)
  /** The process that will start with a wrong clock, identified by its index in start order. */
  #wrongClock: { readonly index: number; readonly offsetMs: number } | undefined

  constructor(
    private readonly history: History,
    private readonly run: Run,
    private readonly actEveryMs: number,
  ) {}

  start(wish: Start = {}): Process {
    const { history } = this
    const { cluster, processes } = history
    const host = wish.host ?? `n${processes.length}`
    const machine = this.#chooseMachine(wish.machine)
    const clockOffsetMs = this.#wrongClock?.index === processes.length ? this.#wrongClock.offsetMs : 0
    cluster.network.setDns(service, [...history.running.map((other) => other.host), host])
    const registry = this.run.seedsOf?.(host, () => process.time)
    const options = { ...this.run.optionsOf?.(host), ...(registry && { seeds: registry }) }
    const gossip = cluster.prepare(host, { seeds: [service], options, clockOffsetMs, ...(machine && { machine }) })
    const ended$ = new AsyncSubject<void>()
    const process: Process = {
      id: host + "'".repeat(processes.filter((earlier) => earlier.host === host).length),
      host,
      name: options.name ?? `${host}:${simulatedPort}`,
      machine,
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
    history.note(`${process.id} starts${machine === undefined ? '' : ` on ${machine}`}`)
    if (clockOffsetMs !== 0) {
      history.fault = { kind: 'wrong clock', victims: [process], fromMs: history.nowMs, untilMs: Infinity }
      history.note(`FAULT: the clock of ${process.id} is off by ${clockOffsetMs / 60_000} minutes`)
    }
    const end = (): void => {
      if (process.endMs !== Infinity) return
      process.endMs = history.nowMs
      history.note(`${process.id} ${process.wasKilled ? 'is killed' : 'ends'}`)
      if (!process.wasKilled && process.leaveMs === Infinity)
        history.violate('no node stops by itself', `${process.id}: ${String(gossip.statusDetails.reason)}`)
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
    // Subscribe last, so that the application can still record what the library reports as the node stops.
    gossip.status$.subscribe({ complete: () => queueMicrotask(end) })
    cluster.run(host)
    return process
  }

  /** Resolves once the application is ready or the process has exited. */
  async untilUp(process: Process): Promise<void> {
    await this.#controls.get(process)!.isUp
  }

  /** Simulates SIGTERM. A paused process handles it when it resumes. */
  terminate(process: Process): void {
    process.time.whenRunning(() => {
      if (process.endMs !== Infinity) return
      process.leaveMs = this.history.nowMs
      this.history.note(`${process.id} begins to leave`)
      void process.gossip.leave()
    })
  }

  kill(process: Process): void {
    this.#noteKill(process)
    this.history.cluster.crash(process.host)
  }

  /**
   * Simulates a crash loop: keeps starting a process and killing it after `lifeMs`, until one passes `isHealthy` and is
   * left running. Resolves to the number of starts.
   */
  async restartUntil(isHealthy: (process: Process) => boolean, lifeMs = shortLifeMs): Promise<number> {
    const process = this.start()
    await this.history.sleep(lifeMs)
    if (isHealthy(process)) return 1
    this.history.count('kills in a restart loop')
    this.kill(process)
    return 1 + (await this.restartUntil(isHealthy, lifeMs))
  }

  switchOff(machine: string): void {
    this.#switchedOff.add(machine)
    for (const process of this.history.running) if (process.machine === machine) this.#noteKill(process)
    this.history.cluster.switchOff(machine)
  }

  /** Arranges for a future process to have a wrong clock. `index` is its zero-based position in start order. */
  planWrongClock(index: number, offsetMs: number): void {
    this.#wrongClock = { index, offsetMs }
  }

  /** Sets the load from users to `factor` times the normal load. */
  setLoad(factor: number): void {
    this.#extraLoad.next(factor - 1)
  }

  #noteKill(process: Process): void {
    process.wasKilled = true
    this.#controls.get(process)!.end()
  }

  #chooseMachine(wish: string | undefined): string | undefined {
    const { plan, running } = this.history
    if (!plan.hasMachines) return undefined
    if (wish !== undefined && !this.#switchedOff.has(wish)) return wish
    const countOn = (machine: string): number => running.filter((process) => process.machine === machine).length
    return machines.filter((machine) => !this.#switchedOff.has(machine)).sort((a, b) => countOn(a) - countOn(b))[0]
  }

  #record({ id, gossip, ended$, diagnostics, membership }: Process): void {
    const { history } = this
    gossip.diagnostics$.pipe(takeUntil(ended$)).subscribe((diagnostic) => {
      diagnostics.push({ ...diagnostic, atMs: history.nowMs })
      // Keep only the problem. The rest of the message is advice, or a stack trace that varies between runs.
      const [problem] = diagnostic.message.split(/[;\n]/)
      history.note(`${id} reports ${diagnostic.kind}: ${problem}`)
    })
    gossip.membership$.subscribe((event) => membership.push({ ...event, atMs: history.nowMs }))
    gossip.membership$
      .pipe(filter(({ kind }) => kind === 'failed' || kind === 'recovered'))
      .subscribe(({ kind, peer }) => history.note(`${id} sees ${peer} ${kind}`))
  }

  async #runApplication(process: Process, { ready, act }: Application): Promise<void> {
    const { history, actEveryMs } = this
    // An application may keep working after it starts to leave, like a server finishing its last requests.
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
    // During a peak, users don't slow down for a busy process, so their timers run on the cluster's scheduler.
    const peak$ = this.#extraLoad.pipe(
      switchMap((load) => (load === 0 ? NEVER : this.#randomTicks(actEveryMs / load, history.cluster.scheduler))),
      observeOn(process.time),
    )
    merge(this.#randomTicks(actEveryMs, process.time), peak$)
      .pipe(
        map(() => history.nowMs),
        takeWhile((nowMs) => nowMs < Math.min(history.quietMs, process.leaveMs + lastWorkMs)),
        takeUntil(process.ended$),
      )
      .subscribe(act)
  }

  #randomTicks(meanMs: number, scheduler: SchedulerLike): Observable<unknown> {
    return defer(() => timer(this.history.dice.between(0, Math.round(2 * meanMs)), scheduler)).pipe(repeat())
  }
}
