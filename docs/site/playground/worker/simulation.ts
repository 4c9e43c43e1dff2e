import { defaults } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { noop } from 'rxjs'
import { type Frame, type Marble, type Packet, windowMs } from '../run/frame.js'
import { type Action, describe, firstLatencyMs, namesOf, type Run, symbols, warmUpMs } from '../run/run.js'
import { after, firstSituation, isDown, type Situation } from '../run/situation.js'
import {
  emissionsOf$,
  failureMarbles,
  peerMarbles,
  phiLines,
  type Recording,
  statusOf,
  updateMarbles,
  type Values,
} from './recording.js'
import { ReportJob } from './report-job.js'

/** The minimum time that a packet's dot takes to cross the screen. Faster dots are too hard to follow. */
const minTravelMs = 300

/** Plays a run on a simulated cluster of real nodes, and records what their streams emit. */
export class Simulation {
  readonly job: ReportJob | undefined
  readonly #cluster: SimulatedCluster<Values>
  readonly #names: readonly string[]
  readonly #recordings = new Map<string, Recording[number][]>()
  readonly #done: Action[] = []
  #situation: Situation
  #packets: Packet[] = []

  /**
   * Starts the run's nodes and waits for them to discover each other.
   *
   * @param onProgress Called for each node that starts and each gossip message, throughout the simulation.
   */
  static async start(run: Run, onProgress: () => void = noop): Promise<Simulation> {
    const simulation = new Simulation(run)
    await simulation.#warmUp(onProgress)
    return simulation
  }

  private constructor({ seed, nodeCount, hasJob }: Run) {
    this.#cluster = new SimulatedCluster({ seed, link: { latencyMs: firstLatencyMs } })
    this.#names = namesOf({ nodeCount })
    this.#situation = firstSituation({ nodeCount })
    this.job = hasJob ? new ReportJob(this.#cluster, () => this.nowMs) : undefined
  }

  async #warmUp(onProgress: () => void): Promise<void> {
    this.#cluster.network.tap(onProgress)
    for (const name of this.#names) {
      this.#cluster.start(name, { seeds: this.#names, options: { name } })
      onProgress()
    }
    for (const name of this.#names) this.job?.startOn(name)
    await this.#advanceTo(0)

    for (const name of this.#names) this.#record(name)
    this.#cluster.network.tap((message, { host: from }, { host: to }) => {
      onProgress()
      const hasValues = JSON.stringify(message).includes('"counter"')
      const isStopped = !this.#cluster.network.connects(from, to)
      const travelMs = Math.max(this.#situation.latencyMs, minTravelMs)
      this.#packets.push({ from, to, sentMs: this.nowMs, travelMs, hasValues, isStopped })
    })
  }

  get nowMs(): number {
    return this.#cluster.scheduler.now() - warmUpMs
  }

  recordingOf(name: string): Recording {
    return this.#recordings.get(name) ?? []
  }

  /** Advances to the end of the given run, which must start with the actions already played. */
  async play({ actions, endMs }: Run): Promise<void> {
    for (const action of actions.slice(this.#done.length)) {
      await this.#advanceTo(action.atMs)
      this.#situation = after(this.#situation, action)
      this.#perform(action)
      this.#done.push(action)
    }
    await this.#advanceTo(endMs)
  }

  frame(watched: string): Frame {
    const fromMs = Math.max(0, this.nowMs - windowMs)
    const isShown = ({ atMs }: { atMs: number }): boolean => atMs >= fromMs
    const recording = this.recordingOf(watched)
    const recent = recording.filter(isShown)
    const peers = recording.findLast((emission) => emission.stream === 'peers$')?.value
    const seenAs = (name: string): string | undefined => {
      if (name === watched || isDown(this.#situation, watched)) return undefined
      const peer = peers?.get(name)
      return peer === undefined ? 'unknown' : statusOf(peer)
    }
    return {
      nowMs: this.nowMs,
      fromMs,
      watched,
      situation: this.#situation,
      nodes: this.#names.map((name) => ({ name, newest: this.#newestAt(name), seenAs: seenAs(name) })),
      packets: [...this.#packets],
      actions: this.#done.filter(isShown).map(actionMarble),
      updates: updateMarbles(recent),
      peers: peerMarbles(recording).filter(isShown),
      failures: failureMarbles(recent),
      job: this.job?.events.filter(isShown),
      phi: phiLines(recent, this.#names).filter(({ peer }) => peer !== watched),
      suspectPhi: defaults.tuning.suspectPhi,
    }
  }

  /**
   * Advances the simulation to `ms`. Even a 0 ms step runs any work that's due, so the result doesn't depend on whether
   * a frame falls between two actions.
   */
  async #advanceTo(ms: number): Promise<void> {
    // Advancing asynchronously costs a browser task per timer, so only do it for the job, which uses promises.
    if (this.job === undefined) this.#cluster.advanceBy(ms - this.nowMs)
    else await this.#cluster.advanceByAsync(ms - this.nowMs)
    this.#packets = this.#packets.filter(({ sentMs, travelMs }) => sentMs + travelMs > ms)
  }

  /** Applies an action to the cluster. Keep this in sync with `statementOf` in test-source.ts. */
  #perform(action: Action): void {
    const cluster = this.#cluster
    switch (action.kind) {
      case 'write':
        return cluster.gossip(action.node).set('counter', this.#situation.writeCount)
      case 'drain':
        return void cluster.gossip(action.node).drain()
      case 'restart':
        cluster.restart(action.node)
        this.#record(action.node)
        return this.job?.startOn(action.node)
      case 'cut':
        return cluster.network.cut(action.node, action.other)
      case 'split':
        return cluster.network.partition(this.#names.slice(0, action.size))
      case 'heal':
        return cluster.network.heal()
      case 'loss':
        return cluster.network.setLinks({ loss: action.percent / 100 })
      case 'latency':
        return cluster.network.setLinks({ latencyMs: action.ms })
      default:
        return cluster[action.kind](action.node)
    }
  }

  #record(name: string): void {
    const recording = this.#recordings.get(name) ?? []
    this.#recordings.set(name, recording)
    emissionsOf$(this.#cluster.gossip(name)).subscribe((emission) => recording.push({ ...emission, atMs: this.nowMs }))
  }

  #newestAt(name: string): number {
    if (!this.#cluster.names.includes(name)) return 0
    const gossip = this.#cluster.gossip(name)
    return Math.max(...this.#names.map((member) => gossip.value(member, 'counter') ?? 0))
  }
}

const actionMarble = (action: Action): Marble => ({
  atMs: action.atMs,
  label: symbols[action.kind],
  text: describe(action),
  tone: 'plain',
})
