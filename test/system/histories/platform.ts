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

/** The DNS name that lists all running processes. It is the default seed of each. */
export const service = 'pods'

/** Shorter than the expiry of any lease in a store. */
const shortLifeMs = 12_000

const machines = ['m1', 'm2', 'm3']

/** Where and how a process starts. */
export interface Start {
  /** Default: a new one. */
  readonly host?: string | undefined
  /** By default, and if this one is switched off: the machine with the fewest processes. */
  readonly machine?: string | undefined
}

/** Starts and ends the processes of a history, as Kubernetes does. */
export class Platform {
  readonly #controls = new Map<Process, { readonly end: () => void; readonly isUp: Promise<unknown> }>()
  readonly #switchedOff = new Set<string>()
  /** How many times the normal load the users add to it. */
  readonly #extraLoad = new BehaviorSubject(0)
  /** The process whose clock is wrong from its start, by its place in the order of starts. */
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
      name: `${host}:${simulatedPort}`,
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
      void process.gossip.leave()
    })
  }

  kill(process: Process): void {
    this.#noteKill(process)
    this.history.cluster.crash(process.host)
  }

  /** Starts a process and kills it after `lifeMs`, until one meets the condition and keeps running. Returns the number of starts. */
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

  /** Gives a wrong clock to the process that will have this place in the order of starts, counted from 0. */
  planWrongClock(index: number, offsetMs: number): void {
    this.#wrongClock = { index, offsetMs }
  }

  /** Lets the users cause this many times the normal load. */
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
      // The text after the semicolon is advice.
      // The rest is advice, or a stack that differs between runs.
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
    // The users of a peak do not wait for the process, so their timers run outside it.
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
