import { Subscription } from 'rxjs'
import { bucketOf, buckets } from '../../../../src/features/shared-map/table/entry-table.js'
import type { SharedMap } from '../../../../src/features/shared-map/index.js'
import { clusterFeed } from '../../../../src/gossip/index.js'
import type { NodeTime } from '../../../../src/tools/testing/node-time.js'
import { type Member, openMessages, type Pod, wholeCluster } from './application.js'
import { type Deployment, leaseMs, maxClockErrorMs, recoveryMs, spreadMs } from './deployment.js'
import type { Event, Events } from './events.js'
import type { Flags } from './flags.js'
import type { Meter } from './meter.js'
import { keptPerBucket } from './small-tables.js'
import { hourMs, minuteMs, type Time } from './time.js'

const busyKey = 'counter'
const smallValue = 'x'.repeat(20)
/**
 * A value over 4 KiB. Maps keep these for only an hour after they expire, so they quickly show whether the space is
 * freed.
 */
const largeValue = 'x'.repeat(5000)
/**
 * How many expiring keys are written at a time. About 1,900 expire per hour, enough for a small leak per key to exceed
 * the heap's noise.
 */
const expiringKeysAtOnce = 10
const tasksPerVisitor = 5
/**
 * How many visitor tasks run between the quiet sender's broadcasts. It stays silent for hours, while more senders come
 * and go than a node remembers.
 */
const tasksPerQuietBroadcast = 1050
const requestTimeoutMs = 10_000

/** Exercises every feature with keys that never repeat, and tells `events` what to expect as a result. */
export class Load {
  #ids = 0
  #tasks = 0
  #browser = Subscription.EMPTY

  constructor(
    private readonly deployment: Deployment,
    private readonly time: Time,
    private readonly events: Events,
    private readonly meter: Meter,
    private readonly flags: Flags,
  ) {}

  /**
   * Prefills a map with the old tombstones that it keeps by design, since the load would take many hours to do so. To
   * make them old, it sets the writer's clock back and steps it forward until it's correct again.
   */
  fillMap(map: SharedMap, clock: NodeTime): void {
    const total = 2 * keptPerBucket * buckets.length
    const spacingMs = 9000
    const minAgeMs = 2 * hourMs
    clock.step(-total * spacingMs - minAgeMs)
    const countByBucket = new Map<number, number>()
    for (let written = 0; written < total;) {
      const key = this.#newId()
      const count = countByBucket.get(bucketOf(key)) ?? 0
      if (count === 2 * keptPerBucket) continue
      if (count < keptPerBucket) map.delete(key)
      else map.set(key, smallValue, { ttlMs: 1 })
      countByBucket.set(bucketOf(key), count + 1)
      written += 1
      clock.step(spacingMs)
    }
    clock.step(minAgeMs)
  }

  /** Starts the load, which runs until you unsubscribe. */
  start(quietSender: Member): Subscription {
    const { deployment, time } = this
    const load = new Subscription(() => {
      for (const { gossip } of deployment.pods) gossip.delete('lease')
      this.#browser.unsubscribe()
    })
    const every = (intervalMs: number, work: () => void): void => load.add(time.every(intervalMs, work))
    this.#broadcast(quietSender)
    load.add(this.#openFeed())
    const often = (intervalMs: number, work: () => void): void =>
      every(this.flags.light ? 5 * intervalMs : intervalMs, work)
    often(5000, () => this.#setBusyKey())
    often(20_000, () => {
      for (let i = 0; i < expiringKeysAtOnce; i++) this.#setEntry(this.#newId(), smallValue, 'expired')
    })
    often(20_000, () => this.#setEntry(this.#newId(), smallValue, 'deleted'))
    often(2 * minuteMs, () => this.#setEntry(this.#newIdBesideBusyKey(), smallValue, 'expired'))
    often(minuteMs, () => this.#setValue())
    often(minuteMs, () => this.#broadcast(this.#anyPod()))
    often(minuteMs, () => this.#request())
    often(minuteMs, () => this.#trackUser())
    often(minuteMs, () => void this.#hitLimit())
    often(minuteMs, () => deployment.visit((visitor) => this.#runTasks(visitor, quietSender)))
    every(leaseMs / 3, () => deployment.pods.forEach(({ gossip }) => gossip.set('lease', true, { ttlMs: leaseMs })))
    every(minuteMs, () => this.#setEntry(this.#newId(), largeValue, 'expired'))
    every(10 * minuteMs, () => this.#runOnce())
    every(10 * minuteMs, () => this.#reloadBrowser())
    every(20 * minuteMs, () => deployment.deploy())
    every(hourMs, () => deployment.crash())
    return load
  }

  /** Returns a unique id. Ids have a fixed length, so that byte counts don't grow as the run goes on. */
  #newId(): string {
    return String(this.#ids++).padStart(9, '0')
  }

  /** Returns a unique id whose key is in the same bucket as the busy key, and therefore in the same store row. */
  #newIdBesideBusyKey(keyOf = (id: string) => id): string {
    let id = this.#newId()
    while (bucketOf(keyOf(id)) !== bucketOf(busyKey)) id = this.#newId()
    return id
  }

  #anyPod(): Pod {
    return this.time.pick(this.deployment.pods)
  }

  #expectSoon(event: Event, except?: Pod): void {
    const nodes = this.deployment.podNames.filter((name) => name !== except?.name)
    this.events.expect(event, nodes, { withinMs: spreadMs })
  }

  /** Sets a node value that either expires or is deleted by its owner first. */
  #setValue(): void {
    const pod = this.#anyPod()
    const key = this.#newId()
    const ttlMs = this.time.between(20_000, minuteMs)
    const decisionMs = ttlMs / 2
    // A pod that starts after the owner has left doesn't receive the owner's values.
    const others = this.deployment.podNames.filter((name) => name !== pod.name)
    this.#expectSoon(['value set', key], pod)
    pod.gossip.set(key, smallValue, { ttlMs })
    this.time.after(decisionMs, () => {
      if (!this.deployment.pods.includes(pod) || this.time.pick([true, false]))
        return this.events.expect(['value expired', key], others, {
          afterMs: decisionMs - 1,
          withinMs: decisionMs + spreadMs,
        })
      this.#expectSoon(['value deleted', key], pod)
      pod.gossip.delete(key)
    })
  }

  #setBusyKey(): void {
    this.#expectSoon(['entry set', busyKey])
    this.#anyPod().map.set(busyKey, this.#newId())
  }

  #setEntry(key: string, value: string, end: 'expired' | 'deleted'): void {
    const lifeMs = this.time.between(10_000, 2 * minuteMs)
    this.#expectSoon(['entry set', key])
    // Every reader has its own copy of the value. Give the writer one too, so the heap size doesn't depend on which pod
    // writes.
    this.#anyPod().map.set(key, structuredClone(value), end === 'expired' ? { ttlMs: lifeMs } : undefined)
    if (end === 'deleted') {
      this.time.after(lifeMs, () => {
        this.#expectSoon(['entry deleted', key])
        this.#anyPod().map.delete(key)
      })
      return
    }
    // The store records the expiry time using the clock of the pod that saved the row.
    const errorMs = this.flags.store ? 2 * maxClockErrorMs : 1
    const window = { afterMs: lifeMs - errorMs, withinMs: lifeMs + errorMs + spreadMs }
    this.events.expect(['entry expired', key], this.deployment.podNames, window)
  }

  #broadcast({ name, messages }: Member): void {
    const id = this.#newId()
    const receivers = [...this.deployment.members.keys()].filter((other) => other !== name)
    this.events.expect(['broadcast', id], receivers, { withinMs: spreadMs })
    this.deployment.allowLostBroadcast()
    messages.broadcast('chat', id)
  }

  /** Sends a request from the long-lived pod, because a request is cancelled when its caller stops. */
  #request(): void {
    const { events } = this
    const { name, messages } = this.deployment.pods[0]!
    const id = this.#newId()
    events.expect(['end of request', id], [name], { withinMs: requestTimeoutMs + spreadMs })
    messages.requestAny<string>('echo', id, { timeoutMs: requestTimeoutMs }).subscribe({
      next: (response) => events.saw(name, ['end of request', response]),
      error: (error: unknown) => {
        events.saw(name, ['end of request', id])
        events.saw(name, ['failed request', id], String(error))
      },
    })
  }

  #trackUser(): void {
    const { presence, users } = this.#anyPod()
    const id = this.#newId()
    this.#expectSoon(['user joined', id])
    users.set(id, presence.track('lobby', id, {}))
    this.time.after(this.time.between(5000, 2 * minuteMs), () => {
      if (!users.has(id)) return
      this.#expectSoon(['user left', id])
      users.get(id)!.unsubscribe()
      users.delete(id)
    })
  }

  /** Hits the rate limit twice as a new client, and checks the count. */
  async #hitLimit(): Promise<void> {
    const client = this.#newId()
    this.events.expect(['end of count', client], [wholeCluster], { withinMs: 3 * spreadMs })
    await this.#anyPod().limit.increment(client)
    const { totalHits } = await this.#anyPod().limit.increment(client)
    this.events.saw(wholeCluster, ['end of count', client])
    if (totalHits !== 2) this.events.saw(wholeCluster, ['wrong count', client], `${totalHits} of 2 hits`)
  }

  /**
   * Runs a one-off job whose record expires. Every bucket keeps some expired records, so all these jobs use the same
   * bucket, which fills up right away.
   */
  #runOnce(): void {
    const name = this.#newIdBesideBusyKey((id) => `once:${id}`)
    this.events.expect(['run', name], [wholeCluster], { withinMs: recoveryMs })
    const work = (): void => this.events.saw(wholeCluster, ['run', name])
    for (const pod of this.deployment.pods) {
      pod.jobs.once(name, work, { keepMs: 5 * minuteMs }).catch((error: unknown) => {
        if (this.deployment.pods.includes(pod)) this.events.saw(pod.name, ['failed job', name], String(error))
      })
    }
  }

  /**
   * Runs a visitor's tasks, reopening its messages for each one. Peers see each task as a new sender, at a fraction of
   * the cost of a new process.
   */
  async #runTasks(visitor: Member, quietSender: Member): Promise<void> {
    let member = visitor
    for (let task = 0; task < tasksPerVisitor; task++) {
      if (task > 0) {
        await member.messages.close()
        await this.time.delay(this.time.between(200, 500))
        member = { ...visitor, messages: openMessages(visitor.name, visitor.gossip, this.events) }
        await member.messages.ready()
      }
      if (++this.#tasks % tasksPerQuietBroadcast === 0) this.#broadcast(quietSender)
      if (this.time.between(0, tasksPerVisitor) === 0) this.#broadcast(member)
      await this.time.delay(this.time.between(200, 500))
    }
  }

  #reloadBrowser(): void {
    this.#browser.unsubscribe()
    this.#browser = this.#openFeed()
  }

  #openFeed(): Subscription {
    const { name, gossip, map, presence } = this.deployment.pods[0]!
    return clusterFeed(gossip, {
      keys: 'all',
      maps: { state: { from: map, keys: 'all' } },
      presence: { from: presence, url: '/?topic=lobby', allow: () => true, select: 'all' },
    }).subscribe({
      next: (message) => {
        this.meter.feedBytes += JSON.stringify(message).length
      },
      complete: () => this.events.saw(name, ['end of feed', undefined]),
    })
  }
}
