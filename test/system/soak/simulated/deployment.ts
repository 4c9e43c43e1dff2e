import type { Gossip } from '../../../../src/gossip/index.js'
import type { SimulatedCluster } from '../../../../src/tools/testing/index.js'
import { createMember, createPod, type Member, type Pod, watchChanges, wholeCluster } from './application.js'
import { anySubject, type Events } from './events.js'
import type { Meter } from './meter.js'
import { hourMs, minuteMs, type Time } from './time.js'

/** The gossip round interval. It's longer than the default to save CPU. */
export const roundMs = 5000
export const leaseMs = 60_000
/** How long a change may take to reach all nodes. */
export const spreadMs = 1000
/** The largest error of any node's clock. Jobs would report a difference of 5 s. */
export const maxClockErrorMs = 2000

const startMs = 15_000
const visitMs = 10_000
const detectionMs = 6 * roundMs
/**
 * Nodes gossip about a departed peer for 30 rounds and report a gap 25 rounds after a failure. They forget a peer 60
 * rounds after it leaves, or an hour after it fails.
 */
const goneGossipMs = 30 * roundMs
const gapAfterMs = 25 * roundMs
const leftGraceMs = 60 * roundMs
const failedGraceMs = hourMs
/**
 * How long a sender may take to report lost messages. It gives up on its queue after 45 s, then aggregates losses for
 * 10 s.
 */
const givingUpMs = 60_000
/** How long the features may take to notice a crash and repeat a job's run. */
export const recoveryMs = 90_000

const addresses = 50

/** Starts and stops the processes, and tells `events` what to expect as a result. */
export class Deployment {
  /**
   * The ready pods that receive load. The first one stays for the whole run, because leaks only show in long-lived
   * processes.
   */
  readonly pods: Pod[] = []
  /** The ready processes that aren't about to stop, by name. */
  readonly members = new Map<string, Member>()
  readonly #freeHosts = Array.from({ length: addresses }, (_, i) => `host-${i}`)
  /** The crashed pods that some node may still remember. */
  readonly #crashed = new Set<string>()
  /** The last pod whose machine was lost, and the time by which all nodes must have reported it as failed. */
  #vanished: { readonly name: string; readonly detectedMs: number } | undefined
  readonly #hosts = new WeakMap<Gossip, string>()
  readonly counts = { processes: 0, visitors: 0, replacements: 0, crashes: 0 }

  constructor(
    private readonly cluster: SimulatedCluster,
    private readonly time: Time,
    private readonly events: Events,
    private readonly meter: Meter,
  ) {}

  get podNames(): string[] {
    return this.pods.map(({ name }) => name)
  }

  startPod(onReady?: () => void): void {
    const member = this.#prepare('pod')
    const pod = createPod(member, this.meter.storeFor(member.gossip), this.events)
    this.#run(pod, () => {
      this.meter.countCopy(pod.gossip)
      watchChanges(pod, this.events)
      this.pods.push(pod)
      onReady?.()
    })
  }

  startMember(role: string, onReady: (member: Member) => void): void {
    const member = this.#prepare(role)
    this.#run(member, () => onReady(member))
  }

  /**
   * Starts a process that does some work and then leaves. It may close its messages at any time, so broadcasts aren't
   * required to reach it.
   */
  visit(work: (visitor: Member) => Promise<void>): void {
    this.counts.visitors += 1
    this.startMember('visitor', (visitor) => {
      this.members.delete(visitor.name)
      this.events.allow(['lost message', visitor.name], { withinMs: visitMs })
      void work(visitor).then(() => this.#leave(visitor))
    })
  }

  /** Replaces every pod except the first, one at a time. */
  deploy(remaining = 2): void {
    if (remaining === 0) return
    this.startPod(() => {
      const pod = this.#takeOut(1, spreadMs)
      this.counts.replacements += 1
      pod.gossip.delete('lease')
      this.#leave(pod)
      this.time.after(this.time.between(0, 30_000), () => this.deploy(remaining - 1))
    })
  }

  /**
   * Kills a pod or switches off its machine, then replaces it. Waits for its last writes to spread first, so that we
   * can expect all their events.
   */
  crash(): void {
    const pod = this.#takeOut(this.time.between(1, this.pods.length), spreadMs + detectionMs)
    const losesMachine = ++this.counts.crashes % 2 === 1
    this.time.after(spreadMs, () => {
      const host = this.#hosts.get(pod.gossip)!
      this.#expectCrash(pod)
      this.events.mute(pod.name)
      if (losesMachine) {
        this.#vanished = { name: pod.name, detectedMs: this.time.nowMs + detectionMs }
        this.cluster.switchOff(host)
      } else this.cluster.crash(host)
      this.time.after(this.time.between(0, 30_000), () => this.startPod())
    })
  }

  /**
   * Allows a broadcast to be lost on its way to a crashed pod, which remains a recipient until the sender forgets it.
   */
  allowLostBroadcast(): void {
    for (const name of this.#crashed)
      for (const kind of ['lost message', 'messages-lost']) this.events.allow([kind, name], { withinMs: givingUpMs })
  }

  #prepare(role: string): Member {
    const { cluster, time } = this
    const isFirst = this.counts.processes === 0
    const name = `${role}-${String(this.counts.processes++).padStart(5, '0')}`
    const host = isFirst ? 'seed' : this.#freeHosts.splice(time.between(0, this.#freeHosts.length), 1)[0]!
    const clockOffsetMs = time.between(-maxClockErrorMs, maxClockErrorMs)
    const gossip = cluster.prepare(host, { machine: host, seeds: ['seed'], clockOffsetMs, options: { name } })
    this.#hosts.set(gossip, host)
    this.meter.add(gossip)
    const release = (): void => {
      cluster.switchOn(host)
      this.#freeHosts.push(host)
    }
    gossip.status$.subscribe({ complete: () => time.after(time.between(minuteMs, 5 * minuteMs), release) })
    return createMember(name, gossip, this.events)
  }

  #run(member: Member, onReady: () => void): void {
    const { name, gossip, messages } = member
    this.events.expect(['peer joined', name], this.podNames, { withinMs: startMs })
    // The first process is the only seed, so it waits three rounds for running members.
    const membersMs = this.counts.processes === 1 ? 3 * roundMs : 0
    const withinMs = startMs + membersMs + this.#allowWaitForUndetectedPod()
    this.events.expect(['ready', name], [wholeCluster], { withinMs })
    this.cluster.run(this.#hosts.get(gossip)!)
    void Promise.all([gossip.ready(), messages.ready()]).then(() => {
      this.events.saw(wholeCluster, ['ready', name])
      this.members.set(name, member)
      onReady()
    })
  }

  /**
   * Returns how long a starting node may wait for a vanished pod, and allows the warnings it may then emit. If a member
   * tells it that the pod is alive, it isn't ready until it has declared the pod failed itself.
   */
  #allowWaitForUndetectedPod(): number {
    if (this.#vanished === undefined || this.time.nowMs > this.#vanished.detectedMs) return 0
    const { name } = this.#vanished
    if (![...this.members.values()].some(({ gossip }) => gossip.peers.get(name)?.status === 'alive')) return 0
    const window = { withinMs: startMs + detectionMs }
    this.events.allow(['not-ready', undefined], window)
    this.events.allow(['replication-lag', name], window)
    return detectionMs
  }

  /** Stops sending load to a pod. Its users go offline with it. */
  #takeOut(index: number, withinMs: number): Pod {
    const [pod] = this.pods.splice(index, 1) as [Pod]
    this.members.delete(pod.name)
    for (const id of pod.users.keys()) this.events.expect(['user left', id], this.podNames, { withinMs })
    pod.users.clear()
    return pod
  }

  #leave({ name, gossip }: Member): void {
    const { events, podNames } = this
    const waitMs = this.#allowWaitForSilentPod(gossip)
    events.expect(['peer left', name], podNames, { withinMs: waitMs + spreadMs })
    events.expect(['peer forgotten', name], podNames, {
      afterMs: leftGraceMs,
      withinMs: waitMs + leftGraceMs + 3 * roundMs,
    })
    events.allow(['lost message', name], { withinMs: waitMs + spreadMs })
    void gossip.leave()
  }

  /**
   * Returns the longest that a leaving node may wait for an unresponsive peer, and allows the gap it may then emit. The
   * node waits until it declares that peer failed.
   */
  #allowWaitForSilentPod({ peers }: Gossip): number {
    const vanished = this.#vanished
    if (vanished === undefined || peers.get(vanished.name)?.status !== 'alive') return 0
    const waitMs = Math.max(0, vanished.detectedMs - this.time.nowMs)
    this.events.allow(['gap', vanished.name], { withinMs: waitMs })
    return waitMs
  }

  #expectCrash({ name, gossip }: Pod): void {
    const { events, podNames } = this
    const forgottenMs = failedGraceMs + detectionMs + 3 * roundMs
    events.expect(['peer failed', name], podNames, { withinMs: detectionMs })
    // A new pod may crash before it has written its lease.
    if (gossip.get('lease') !== undefined)
      events.expect(['lease expired', name], podNames, { afterMs: leaseMs / 3, withinMs: leaseMs })
    events.expect(['gap', name], [...this.members.keys()], {
      afterMs: gapAfterMs,
      withinMs: detectionMs + gapAfterMs,
      // A process that starts while the failure is still being gossiped counts from its own start.
      othersWithinMs: detectionMs + goneGossipMs + startMs + gapAfterMs,
    })
    events.expect(['peer forgotten', name], podNames, { afterMs: failedGraceMs, withinMs: forgottenMs })
    this.#crashed.add(name)
    this.time.after(forgottenMs, () => this.#crashed.delete(name))
    events.allow(['messages-delayed', name], { withinMs: detectionMs })
    events.allow(['messages-lost', name], { withinMs: detectionMs + givingUpMs })
    for (const kind of ['failed request', 'wrong count', 'rate-limit-local'])
      events.allow([kind, anySubject], { withinMs: detectionMs })
    for (const kind of ['job-late', 'job-repeated']) events.allow([kind, anySubject], { withinMs: recoveryMs })
  }
}
