import { setTimeout as delay } from 'node:timers/promises'
import { within } from '../../support/polling.js'
import { mean, progress, sum } from '../../../bench/lib/report.js'
import { DeployedExample, type Pod, until } from '../chaos/deployment.js'
import { damageOf, observe, type Outcome, settleMs } from '../chaos/observe.js'
import { Users } from '../chaos/users.js'
import { describeSample, replacementMs, type Result, type Sample } from './result.js'

/** What `probe.cjs` prints. */
interface Reading {
  readonly heapBytes: number
  readonly handles: number
  readonly bytes: number
}

const replacementsPerSample = 6
const sampleMs = replacementsPerSample * replacementMs
/** How long to run before measuring. Socket.IO buffers two minutes of messages for clients that reconnect. */
const warmUpMs = 150_000
const idleMs = 60_000
/** Limits the number of flags, so that the application's own state doesn't keep growing. */
const maxFlags = 100
/** How soon a killed pod's lease must expire: the TTL in `probe.cjs`, plus a second for the last renewal to arrive. */
const expiryMs = 11_000

/**
 * Runs the chaos test's application and load. One web process and one worker stay up for the whole run, because leaks
 * only show in long-lived processes. The other three are replaced in turn.
 */
export const soakProcesses = async (minutes: number, log: string | undefined): Promise<Result> => {
  const deployment = await DeployedExample.create('test/system/soak/probe.cjs')
  let users: Users | undefined
  try {
    await deployment.start(['web', 'worker', 'web', 'worker', 'web'])
    users = new Users(deployment.url, maxFlags)
    return await new Soak(deployment, users, log).run(Math.ceil((minutes * 60_000) / sampleMs))
  } finally {
    users?.close()
    await deployment.close()
    deployment.flushLines(log)
  }
}

const expiredHolder = (line: string): string | undefined => /^expired lease of (.+)/.exec(line)?.[1]

class Soak {
  readonly #staying: readonly Pod[]
  readonly #outcomes: Outcome[] = []
  readonly #wrongLeases: string[] = []

  constructor(
    private readonly deployment: DeployedExample,
    private readonly users: Users,
    private readonly log: string | undefined,
  ) {
    this.#staying = [...deployment.pods].slice(0, 2)
  }

  async run(samples: number): Promise<Result> {
    await this.#underLoad('warming up', () => delay(warmUpMs))
    const before = await this.#idle()
    const during: Sample[] = []
    const startMs = Date.now()
    for (let i = 0; i < samples; i++) {
      const title = `minute ${(i * sampleMs) / 60_000} of ${(samples * sampleMs) / 60_000}`
      during.push(await this.#sample(() => this.#underLoad(title, () => this.#replaceFrom(startMs + i * sampleMs))))
    }
    const durationMs = Date.now() - startMs
    const after = await this.#idle()
    await this.#killOne()
    const [requests, deliveries, runs] = [0, 1, 2].map((i) => sum(this.#outcomes.map(({ counts }) => counts[i]!.total)))
    const damage = this.#outcomes.flatMap((outcome) => damageOf(outcome).map((text) => `${outcome.title}: ${text}`))
    damage.push(...this.#wrongLeases)
    return {
      title: `Real processes: ${Math.round(durationMs / 60_000)} minutes, ${samples * replacementsPerSample} replacements`,
      before,
      during,
      after,
      checked: `Checked ${requests} requests, ${deliveries} chat message deliveries, ${runs} job runs and the leases, and found ${damage.length} problems.`,
      damage,
    }
  }

  async #replaceFrom(startMs: number): Promise<void> {
    for (let i = 0; i < replacementsPerSample; i++) {
      await delay(Math.max(0, startMs + i * replacementMs - Date.now()))
      await this.deployment.replace([...this.deployment.pods].find((pod) => !this.#staying.includes(pod))!)
    }
  }

  async #underLoad(title: string, event: () => Promise<void>): Promise<void> {
    const run = () => event().then(() => undefined)
    this.#outcomes.push(await observe({ title, run }, this.deployment, this.users, settleMs))
    this.#checkLeases()
    for (const { received } of this.users.residents) received.clear()
  }

  /** Records a problem for each lease that has expired since the last check, unless it belongs to the killed pod. */
  #checkLeases(killed?: Pod): void {
    for (const { pod, text } of this.deployment.lines) {
      const holder = expiredHolder(text)
      if (holder === undefined || holder === killed?.name) continue
      this.#wrongLeases.push(`the lease of the healthy ${holder} has expired on ${pod.name}`)
    }
    this.deployment.flushLines(this.log)
  }

  /**
   * Kills a pod and checks that its lease expires on all the others. This runs after the load, because a kill fails the
   * pod's requests.
   */
  async #killOne(): Promise<void> {
    const { pods, lines } = this.deployment
    const killed = [...pods].at(-1)!
    this.#checkLeases()
    await this.deployment.end(killed, 'SIGKILL')
    const hasNoticed = (pod: Pod) => lines.some((line) => line.pod === pod && expiredHolder(line.text) === killed.name)
    const isInTime = await within(expiryMs, () => [...pods].every(hasNoticed))
    if (!isInTime) this.#wrongLeases.push(`the lease of the killed ${killed.name} has not expired on all pods`)
    this.#checkLeases(killed)
  }

  async #idle(): Promise<Sample> {
    progress('without load')
    await delay(replacementMs)
    return this.#sample(() => delay(idleMs))
  }

  /**
   * Runs `work` and measures resource usage. Heap and handles are averaged over the long-lived pods, and traffic over
   * all pods that ran from start to finish of `work`.
   */
  async #sample(work: () => Promise<void>): Promise<Sample> {
    const first = await this.#read()
    const startMs = Date.now()
    await work()
    const seconds = (Date.now() - startMs) / 1000
    const last = await this.#read()
    const bytes = [...last].flatMap(([pod, { bytes }]) => (first.has(pod) ? bytes - first.get(pod)!.bytes : []))
    const sample = {
      heapBytes: mean(this.#staying.map((pod) => last.get(pod)!.heapBytes)),
      handles: mean(this.#staying.map((pod) => last.get(pod)!.handles)),
      bytesPerSecond: mean(bytes) / seconds,
    }
    progress(describeSample(sample))
    return sample
  }

  async #read(): Promise<ReadonlyMap<Pod, Reading>> {
    const { lines } = this.deployment
    const from = lines.length
    const pods = [...this.deployment.pods]
    const lineOf = (pod: Pod) => lines.slice(from).find((line) => line.pod === pod && line.text.startsWith('probe '))
    for (const pod of pods) pod.process.child.stdin!.write('\n')
    await until('all pods have printed their figures', () => pods.every(lineOf))
    return new Map(pods.map((pod) => [pod, JSON.parse(lineOf(pod)!.text.slice('probe '.length)) as Reading]))
  }
}
