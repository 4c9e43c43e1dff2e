import { progress, sum } from '../lib/report.js'
import type { Application, Status } from './application.js'

/** A handle to an application, which may run in this process or be reached over IPC. */
export type Process = Pick<Application, keyof Application>

/** Runs processes in either virtual or real time. */
export interface Platform {
  /** How often the scenario polls every process for its status. */
  readonly pollIntervalMs: number
  nowMs(): number
  wait(ms: number): Promise<void>
  /** Advances time until `work` settles. */
  settle<T>(work: Promise<T>): Promise<T>
  /** Starts a process. The first one is the seed for all the others. */
  start(name: string, machine: string): Promise<Process>
  /** Makes the machine's processes stop responding, without closing their connections. */
  loseMachine(machine: string): void
  socketsOf(name: string): number
  /** The total traffic so far. Only set if the processes don't count their own. */
  readonly sent?: Status['sent']
}

/** How long a phase took, and the mean traffic sent per process during it. */
export interface Cost {
  readonly durationMs: number
  readonly messages: number
  readonly bytes: number
}

/** The measurements from a successful run. */
export interface Result {
  readonly size: number
  readonly coldStart: Cost
  /** The cost of one second with stable membership. */
  readonly steady: Cost
  /** The mean cost of replacing one process. */
  readonly replacement: Cost
  readonly lostMachine: Cost
  readonly lostProcesses: number
  /** The most sockets that any one process had open when polled. */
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

/** Takes a cluster through a cold start, a rolling replacement of up to ten processes and the loss of a machine. */
export class Scenario {
  readonly #running = new Set<Member>()
  readonly #lost = new Set<string>()
  /** The latest status of every process, including those that have stopped. */
  readonly #statuses = new Map<string, Status>()
  #started = 0
  #updates = 0
  #maxSockets = 0
  /** What the scenario is currently waiting for, as shown in progress and timeout messages. */
  #activity = 'starting the processes'

  /** @param steadyMs How long to watch the cluster between events, and after the last one. */
  constructor(
    private readonly platform: Platform,
    private readonly size: number,
    private readonly steadyMs: number,
  ) {}

  /** Runs every phase. Rejects on the first false failure, lost write, exceeded limit or timeout. */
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

  /**
   * Checks every process's counter, including those of stopped processes. Resolves to the total number of completed
   * requests.
   */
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
      // A lost process may have written again after we last polled it.
      const isRight = count === requests || (this.#lost.has(name) && count > requests)
      if (!isRight) throw new Error(`the counter of ${name} is ${count} after ${requests} requests`)
      total += count
    }
    return total
  }

  /** Runs `work`, and resolves to its cost divided by `units`. */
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

  /** Records a process's status, and throws if it shows a false failure or another problem. */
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
