import { progress, sum } from '../lib/report.js'
import type { Application, Status } from './application.js'

/** An application, in this process or behind IPC. */
export type Process = Pick<Application, keyof Application>

/** Runs processes, in virtual or in real time. */
export interface Platform {
  /** How often the scenario asks all processes for their status. */
  readonly pollIntervalMs: number
  nowMs(): number
  wait(ms: number): Promise<void>
  /** Lets time pass until the work has ended. */
  settle<T>(work: Promise<T>): Promise<T>
  /** The first process is the seed of all others. */
  start(name: string, machine: string): Promise<Process>
  /** The processes of the machine stop answering, and their connections stay open. */
  loseMachine(machine: string): void
  socketsOf(name: string): number
  /** The traffic of all processes so far, if they do not count it themselves. */
  readonly sent?: Status['sent']
}

/** The duration of a phase, and the mean traffic that one process has sent in it. */
export interface Cost {
  readonly durationMs: number
  readonly messages: number
  readonly bytes: number
}

/** The figures of a run that has passed. */
export interface Result {
  readonly size: number
  readonly coldStart: Cost
  /** One second without a change of the members. */
  readonly steady: Cost
  /** The mean of all replacements. */
  readonly replacement: Cost
  readonly lostMachine: Cost
  readonly lostProcesses: number
  /** The most that one process had open at a poll. */
  readonly maxSockets: number
  readonly requests: number
  readonly warningKinds: readonly string[]
}

interface Member {
  readonly name: string
  readonly machine: string
  readonly process: Process
}

const replacements = 10
const minMachines = 5
const maxProcessesPerMachine = 10
const machineToLose = 'machine-1'
const phaseTimeoutMs = 120_000
const progressIntervalMs = 10_000

/** Takes a cluster through a cold start, the replacement of ten processes and the loss of a machine. */
export class Scenario {
  readonly #running = new Set<Member>()
  readonly #lost = new Set<string>()
  /** The last status of each process that has ever run. */
  readonly #statuses = new Map<string, Status>()
  #started = 0
  #updates = 0
  #maxSockets = 0
  /** What the scenario is waiting for. */
  #activity = 'starting the processes'

  /** @param steadyMs For how long it watches the cluster between the events, and after the last one. */
  constructor(
    private readonly platform: Platform,
    private readonly size: number,
    private readonly steadyMs: number,
  ) {}

  /** Rejects at the first false failure, lost write, reached limit or timeout. */
  async run(): Promise<Result> {
    const timer = setInterval(() => this.#showProgress(`  ${this.#activity}`), progressIntervalMs)
    return this.#runPhases().finally(() => clearInterval(timer))
  }

  async #runPhases(): Promise<Result> {
    const coldStart = await this.#measure('cold start', () => this.#startAll())
    await this.#publish()
    await this.#watch()
    const steady = await this.#measure('steady state', () => this.#watch(), this.steadyMs / 1000)
    const old = [...this.#running].slice(1, 1 + replacements)
    const replacement = await this.#measure('deploy', () => this.#replace(old), old.length)
    const lostMachine = await this.#measure('lost machine', () => this.#loseMachine())
    await this.#publish()
    await this.#watch()
    const requests = await this.#checkCounters()
    const warningKinds = new Set([...this.#statuses.values()].flatMap((status) => status.warningKinds))
    return {
      size: this.size,
      coldStart,
      steady,
      replacement,
      lostMachine,
      lostProcesses: this.#lost.size,
      maxSockets: this.#maxSockets,
      requests,
      warningKinds: [...warningKinds].sort(),
    }
  }

  get #seed(): Process {
    return [...this.#running][0]!.process
  }

  async #startAll(): Promise<void> {
    const machines = Math.max(minMachines, Math.ceil(this.size / maxProcessesPerMachine))
    await this.#start('machine-0')
    await Promise.all(Array.from({ length: this.size - 1 }, (_, i) => this.#start(`machine-${(i + 1) % machines}`)))
    await this.#untilMembersAgree()
  }

  async #start(machine: string): Promise<void> {
    const name = `process-${this.#started++}`
    this.#running.add({ name, machine, process: await this.platform.start(name, machine) })
  }

  async #replace(members: readonly Member[]): Promise<void> {
    for (const old of members) {
      this.#activity = `replacing ${old.name}`
      await this.#start(old.machine)
      await this.#untilMembersAgree()
      this.#record(old.name, await this.platform.settle(old.process.leave()))
      this.#running.delete(old)
      await this.#untilMembersAgree()
    }
  }

  async #loseMachine(): Promise<void> {
    for (const member of this.#running) {
      if (member.machine !== machineToLose) continue
      this.#running.delete(member)
      this.#lost.add(member.name)
    }
    this.platform.loseMachine(machineToLose)
    await this.#untilMembersAgree()
  }

  async #publish(): Promise<void> {
    this.#updates += 1
    await this.#seed.publish(this.#updates)
    await this.#untilAll('have the update', ({ update }) => update === this.#updates)
  }

  /** Reads the counters of all processes, also of those that have ended. Resolves to the number of completed requests. */
  async #checkCounters(): Promise<number> {
    this.#activity = 'reading the counters'
    await this.platform.settle(Promise.all([...this.#running].map(({ process }) => process.stopLoad())))
    await this.#poll()
    const deadlineMs = this.platform.nowMs() + phaseTimeoutMs
    let total = 0
    for (const [name, { requests }] of this.#statuses) {
      let count = await this.#seed.counterOf(name)
      while (count < requests && this.platform.nowMs() < deadlineMs) {
        await this.platform.wait(this.platform.pollIntervalMs)
        count = await this.#seed.counterOf(name)
      }
      // A lost process may have written after its last status.
      const isRight = count === requests || (this.#lost.has(name) && count > requests)
      if (!isRight) throw new Error(`the counter of ${name} is ${count} after ${requests} requests`)
      total += count
    }
    return total
  }

  /** Resolves to the cost of one of the `units` of which the work consists. */
  async #measure(title: string, work: () => Promise<void>, units = 1): Promise<Cost> {
    const totals = (): Cost => {
      const sent = this.platform.sent ? [this.platform.sent] : [...this.#statuses.values()].map((status) => status.sent)
      return {
        durationMs: this.platform.nowMs(),
        messages: sum(sent.map(({ messages }) => messages)) / this.size,
        bytes: sum(sent.map(({ bytes }) => bytes)) / this.size,
      }
    }
    this.#showProgress(title)
    const before = totals()
    await work()
    const after = totals()
    const perUnit = (key: keyof Cost): number => Number(((after[key] - before[key]) / units).toPrecision(4))
    return { durationMs: perUnit('durationMs'), messages: perUnit('messages'), bytes: perUnit('bytes') }
  }

  async #watch(): Promise<void> {
    this.#activity = `watching the cluster for ${this.steadyMs / 1000} s`
    for (let passedMs = 0; passedMs < this.steadyMs; passedMs += 1000) {
      await this.platform.wait(1000)
      await this.#poll()
    }
  }

  #untilMembersAgree(): Promise<void> {
    const peers = this.#running.size - 1
    return this.#untilAll(
      `are ready and see ${peers} peers`,
      ({ isReady, livePeers }) => isReady && livePeers === peers,
    )
  }

  async #untilAll(goal: string, isReached: (status: Status) => boolean): Promise<void> {
    const { platform } = this
    const deadlineMs = platform.nowMs() + phaseTimeoutMs
    while (true) {
      const count = (await this.#poll()).filter(isReached).length
      if (count === this.#running.size) return
      this.#activity = `${count} of ${this.#running.size} processes ${goal}`
      if (platform.nowMs() > deadlineMs) throw new Error(`after ${phaseTimeoutMs / 1000} s, only ${this.#activity}`)
      await platform.wait(platform.pollIntervalMs)
    }
  }

  #poll(): Promise<Status[]> {
    const members = [...this.#running]
    this.#maxSockets = Math.max(this.#maxSockets, ...members.map(({ name }) => this.platform.socketsOf(name)))
    return Promise.all(members.map(async ({ name, process }) => this.#record(name, await process.status())))
  }

  /** Throws if the status shows a false failure or a problem. */
  #record(name: string, status: Status): Status {
    this.#statuses.set(name, status)
    const falseFailure = status.failedPeers.find((peer) => !this.#lost.has(peer))
    if (falseFailure !== undefined) throw new Error(`${name} has reported a false failure of ${falseFailure}`)
    if (status.problems.length > 0) throw new Error(`${name}: ${status.problems.join('; ')}`)
    return status
  }

  #showProgress(text: string): void {
    progress(`  ${(this.platform.nowMs() / 1000).toFixed(2).padStart(6)} s  ${text}`)
  }
}
