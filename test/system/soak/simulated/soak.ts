import { kilobytes, paragraphs, progress } from '../../../../bench/lib/report.js'
import { createSharedMap } from '../../../../src/features/shared-map/index.js'
import { memoryStore, SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { type Member, plantLeak, wholeCluster } from './application.js'
import { Deployment, maxClockErrorMs, recoveryMs, roundMs } from './deployment.js'
import { Events } from './events.js'
import { commandOf, type Flags } from './flags.js'
import { bytesKeptBy } from './heap.js'
import { Load } from './load.js'
import { Meter, type Usage } from './meter.js'
import { describeUsage, growthOf, tableOf } from './stationary.js'
import { hourMs, minuteMs, Time } from './time.js'

const idleMs = 6 * minuteMs
/** The maximum ratio of idle traffic after the load to before it, which limits what departed processes may cost. */
const maxIdleCost = 1.2
/** Limits how many problems of each kind are printed, since one fault can cause thousands of events. */
const printedPerKind = 20

/** A single simulated soak run. */
export class Soak {
  /** The number of problems of each kind found so far. */
  readonly problems = new Map<string, number>()
  readonly #cluster: SimulatedCluster
  readonly #time: Time
  readonly #events: Events
  readonly #meter: Meter
  readonly #deployment: Deployment
  readonly #load: Load

  constructor(private readonly flags: Flags) {
    const tuning = { roundIntervalMs: roundMs, heartbeatIntervalMs: roundMs }
    this.#cluster = new SimulatedCluster({ seed: flags.seed, options: { tuning } })
    this.#time = new Time(this.#cluster)
    const isServing = (node: string): boolean => node === wholeCluster || this.#deployment.members.has(node)
    this.#events = new Events(this.#time, isServing, (kind, problem) => this.#report(kind, problem))
    this.#meter = new Meter(this.#cluster, flags.store ? memoryStore() : undefined)
    this.#deployment = new Deployment(this.#cluster, this.#time, this.#events, this.#meter)
    this.#load = new Load(this.#deployment, this.#time, this.#events, this.#meter, flags)
  }

  /** Runs the soak and returns a Markdown report. */
  async run(): Promise<string> {
    const quietSender = await this.#startCluster()
    const idleBefore = await this.#idleTraffic()
    if (this.flags.leak) plantLeak(this.#deployment.pods[0]!)
    const load = this.#load.start(quietSender)
    const hours: Usage[] = []
    while (hours.length < this.flags.hours) {
      await this.#time.advanceBy(hourMs)
      const usage = { ...this.#meter.read(), heap: bytesKeptBy(Soak.name) }
      hours.push(usage)
      progress(`hour ${hours.length} of ${this.flags.hours}: ${describeUsage(usage)}; ${cpuSeconds()} s of CPU so far`)
      for (const { title, problem } of growthOf(hours)) this.#report(title, problem)
    }
    load.unsubscribe()
    const idleAfter = await this.#idleTraffic()
    const idleCost = (idleAfter / idleBefore).toFixed(2)
    if (idleAfter > maxIdleCost * idleBefore)
      this.#report('idle traffic', `the idle traffic after the load is ${idleCost} times that before it`)
    const { replacements, crashes, visitors } = this.#deployment.counts
    return paragraphs(
      `**${this.flags.hours} simulated hours ${this.flags.store ? 'with' : 'without'} a store: ${replacements} replaced pods, ${crashes} crashes, ${visitors} visitors**`,
      tableOf(hours),
      `${this.#events.explained} events were accounted for. Idle traffic per minute was ${kilobytes(idleBefore)} before and ${kilobytes(idleAfter)} afterwards (ratio ${idleCost}). Measured with \`${commandOf(this.flags)}\` on Node ${parseInt(process.versions.node)}, in ${cpuSeconds()} s of CPU.`,
    )
  }

  /** Starts the cluster and returns the quiet sender, which is also the seed. */
  async #startCluster(): Promise<Member> {
    const time = this.#time
    const deployment = this.#deployment
    this.#events.allow(['self-as-seed', undefined], { withinMs: roundMs })
    const seed = await this.#cluster.settle(new Promise<Member>((resolve) => deployment.startMember('quiet', resolve)))
    const map = createSharedMap(seed.gossip, 'state', { store: this.#meter.store })
    await this.#cluster.settle(map.ready())
    this.#load.fillMap(map, this.#cluster.time(seed.name))
    await time.advanceBy(minuteMs + 20_000 - time.nowMs)
    deployment.startPod(() => deployment.startPod(() => deployment.startPod()))
    this.#expectRuns()
    await time.advanceBy(minuteMs)
    await this.#cluster.settle(map.close())
    return seed
  }

  /** Expects the scheduled job to run once every minute. */
  #expectRuns(): void {
    const dueMs = (Math.floor(this.#cluster.now() / minuteMs) + 1) * minuteMs
    const inMs = dueMs - this.#cluster.now()
    const window = { afterMs: inMs - maxClockErrorMs, withinMs: inMs + recoveryMs }
    this.#events.expect(['run', new Date(dueMs).toISOString()], [wholeCluster], window)
    this.#time.after(inMs, () => this.#expectRuns())
  }

  /** Measures idle traffic in bytes per minute, after waiting for the nodes to forget the peers that left. */
  async #idleTraffic(): Promise<number> {
    await this.#time.advanceBy(idleMs)
    this.#meter.read()
    await this.#time.advanceBy(idleMs)
    return (this.#meter.read().traffic * minuteMs) / idleMs
  }

  #report(kind: string, problem: string): void {
    if (this.problems.size === 0) console.log(`This run fails. To repeat it: ${commandOf(this.flags)}`)
    const count = (this.problems.get(kind) ?? 0) + 1
    this.problems.set(kind, count)
    const { nowMs } = this.#time
    const time = `${Math.floor(nowMs / hourMs)}:${new Date(nowMs).toISOString().slice(14, 23)}`
    if (count <= printedPerKind) console.log(`FAILED at ${time}: ${problem}`)
  }
}

const cpuSeconds = (): number => {
  const { user, system } = process.cpuUsage()
  return Math.round((user + system) / 1e6)
}
