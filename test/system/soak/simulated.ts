import { setImmediate } from 'node:timers/promises'
import { progress } from '../../../bench/lib/report.js'
import type { Gossip } from '../../../src/gossip/index.js'
import { createJobs } from '../../../src/features/jobs/index.js'
import { createMessages, type Messages } from '../../../src/features/messages/index.js'
import { createPresence, type Presence } from '../../../src/features/presence/index.js'
import { createSharedMap, type SharedMap } from '../../../src/features/shared-map/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'
import { Leases } from './leases.js'
import { describeSample, replacementMs, type Result, type Sample } from './result.js'

/** A simulated process with the features that keep something about each peer. */
interface Pod {
  readonly host: string
  readonly gossip: Gossip
  readonly messages: Messages
  readonly presence: Presence
  readonly flags: SharedMap
}

const dayMs = 86_400_000
const samples = 28
/** The traffic of a sample is that of so many steps. A step lasts `replacementMs`. */
const measuredSteps = 10
/** V8 adds about 4 MB of compiled code to the heap during so many steps. Another cluster takes them first, so that both ends have that code. */
const compilingSteps = 3000
const warmUpSteps = 100
const idleMs = 600_000
const podCount = 3
/** New pods take so many addresses in turn, as in a small subnet. */
const addresses = 50
/** One pod in so many crashes, and the others leave. */
const crashOneIn = 10

/** Runs three simulated nodes. The first stays for the whole time, and the other two are replaced in turn. */
export const soakSimulated = async (days: number): Promise<Result> => {
  const steps = (days * dayMs) / replacementMs
  progress('warming up')
  await Soak.start().then((other) => other.steps(Math.min(steps, compilingSteps)))
  const soak = await Soak.start()
  await soak.steps(warmUpSteps, { replaces: false })
  const before = await soak.idle()
  const during: Sample[] = []
  while (during.length < samples) {
    await soak.steps(Math.ceil(steps / samples) - measuredSteps)
    progress(`day ${((days * (during.length + 1)) / samples).toFixed(2)} of ${days}`)
    during.push(await soak.sample(() => soak.steps(measuredSteps)))
  }
  const after = await soak.idle()
  const { damage, replaced, leases } = soak
  const checked = `One pod in ${crashOneIn} crashed, which caused ${leases.expiries} expiries. Wrong reports of failures, leases, flags or presence lists: ${damage.length}.`
  const title = `Simulated: ${days} ${days === 1 ? 'day' : 'days'}, ${replaced} replacements`
  return { title, before, during, after, checked, damage }
}

class Soak {
  replaced = 0
  readonly leases: Leases = new Leases(
    () => this.#cluster.now(),
    (problem) => this.#wrong.push(problem),
  )
  readonly #cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  readonly #pods: Pod[] = []
  readonly #wrong: string[] = []
  /** The crashed pods that the first node has not yet reported. */
  readonly #crashed = new Set<string>()
  #started = 0
  #steps = 0

  static async start(): Promise<Soak> {
    const soak = new Soak()
    while (soak.#pods.length < podCount) await soak.#add()
    soak.#pods[0]!.gossip.failures$.subscribe(({ peer }) => {
      if (!soak.#crashed.delete(peer)) soak.#wrong.push(`${peer} was reported as failed, but has not crashed`)
    })
    await soak.#advanceBy(replacementMs)
    return soak
  }

  get damage(): string[] {
    return [...this.#wrong, ...[...this.#crashed].map((peer) => `the crash of ${peer} was not reported`)]
  }

  async steps(count: number, { replaces = true } = {}): Promise<void> {
    for (let i = 0; i < count; i++) await this.#step(replaces)
  }

  async idle(): Promise<Sample> {
    progress('without load')
    this.leases.releaseAll()
    await this.#advanceBy(replacementMs)
    return this.sample(() => this.#advanceBy(idleMs))
  }

  /** The traffic is that of the first node. The heap is that of this process, with all nodes. */
  async sample(work: () => Promise<void>): Promise<Sample> {
    const { network, scheduler } = this.#cluster
    const { gossip } = this.#pods[0]!
    const bytes = (): number => (gossip.traffic.sent.bytes + gossip.traffic.received.bytes) / 2
    const startMs = scheduler.now()
    const startBytes = bytes()
    network.encodes = true // nodes count the messages that they encode, and encoding is too slow for the whole run
    await work()
    network.encodes = false
    globalThis.gc!()
    const bytesPerSecond = ((bytes() - startBytes) * 1000) / (scheduler.now() - startMs)
    const sample = { heapBytes: process.memoryUsage().heapUsed, bytesPerSecond }
    progress(describeSample(sample))
    return sample
  }

  /** The pods use each feature, and one of them is replaced. */
  async #step(replaces: boolean): Promise<void> {
    const step = this.#steps++
    const flag = `flag-${step % 20}`
    this.#pods.at(-1)!.flags.set(flag, step)
    for (const { messages } of this.#pods) {
      messages.broadcast('chat', step)
      messages.requestAny('review', step).subscribe()
    }
    if (replaces) await this.#add()
    await this.#renewFor(3000)
    if (replaces) this.#removeOldest()
    await this.#renewFor(replacementMs - 3000)
    for (const { gossip, flags, presence } of this.#pods) {
      const isRight = flags.get(flag) === step && presence.list('lobby').size === podCount
      if (!isRight) this.#wrong.push(`${gossip.name} has a wrong flag or presence list in step ${step}`)
    }
  }

  async #add(): Promise<void> {
    const number = this.#started++
    const name = `pod-${number}`
    const host = number === 0 ? 'seed' : `host-${number % addresses}`
    const gossip = this.#cluster.start(host, { options: { name } })
    const messages = createMessages(gossip)
    const presence = createPresence(gossip)
    messages.answer('review', (text) => text)
    messages.of$('chat').subscribe()
    presence.track('lobby', name, {})
    createJobs(gossip).schedule('census', '*/10 * * * *', () => undefined)
    this.leases.add(gossip)
    this.#pods.push({ host, gossip, messages, presence, flags: createSharedMap(gossip, 'flags') })
  }

  #removeOldest(): void {
    const [{ host, gossip }] = this.#pods.splice(1, 1) as [Pod]
    if (++this.replaced % crashOneIn !== 0) {
      this.leases.beforeLeave(gossip)
      return this.#cluster.leave(host)
    }
    this.leases.beforeCrash(gossip)
    this.#crashed.add(gossip.name)
    this.#cluster.crash(host)
  }

  async #renewFor(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 1000) {
      this.leases.renewAll()
      await this.#advanceBy(1000)
    }
  }

  /** Promises settle once a second. To let them settle after each timer would make the run much slower. */
  async #advanceBy(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 1000) {
      this.#cluster.advanceBy(1000)
      await setImmediate()
    }
  }
}
