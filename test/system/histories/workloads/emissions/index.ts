import type { GossipOptions } from 'grapevine-rx'
import { firstValueFrom } from 'rxjs'
import { simulatedPort } from '../../../../../src/tools/testing/simulated-cluster.js'
import type { History, Process } from '../../history.js'
import type { Platform } from '../../platform.js'
import type { Application, Run, Workload } from '../../workload.js'
import type { Write as MapWrite } from '../map.js'
import { fillerBytes, startApplication } from './application.js'
import { certifySenders } from './certificates.js'
import { Truth } from './truth.js'

const roleChoices = [['worker'], ['worker', 'api'], ['api'], ['tool'], []]

/** The default `maxMessageBytes`. A joining node needs several replies for more state than this. */
const replyBytes = 65_536

/**
 * Compares every emission with what the processes really were and did. After the deploy, the cluster moves to a single
 * fixed seed, and every process restarts under its old name.
 */
export const emissions: Workload = {
  name: 'emissions',
  actEveryMs: 1500,
  settleMs: 5000,
  afterDeployWithinMs: 300_000,
  expectedWarnings: ['none-ready'],
  begin: (history) => new EmissionsRun(history),
}

class EmissionsRun implements Run {
  readonly #truth: Truth
  readonly #mapWrites: MapWrite[] = []
  readonly #applications = new Map<Process, ReturnType<typeof startApplication>>()
  readonly #hasLargeState: boolean
  /** The options of each host's latest process. */
  readonly #options = new Map<string, Partial<GossipOptions>>()
  /** The name for each host that takes over from another. Any other node is named after its host. */
  readonly #movedNames = new Map<string, string>()
  /** The host that new processes use as their only seed, instead of the DNS name. */
  #seed: string | undefined

  constructor(private readonly history: History) {
    // The moduli are coprime to the number of faults, so each fault meets every combination.
    const { seed } = history.plan
    this.#truth = new Truth(history)
    this.#hasLargeState = seed % 3 === 1
    if (this.#hasLargeState) history.note('the state is large')
    if (seed % 5 >= 2) return
    history.note('senders have certificates')
    history.count('histories with certificates')
    certifySenders(history.cluster.network)
  }

  readonly optionsOf = (host: string): Partial<GossipOptions> => {
    const { dice, plan } = this.history
    const zone = plan.hasMachines ? undefined : dice.one(['east', 'west', undefined])
    const options = {
      name: this.#movedNames.get(host) ?? `pod-${host}`,
      roles: dice.one(roleChoices),
      ...(zone !== undefined && { zone }),
      ...(this.#seed !== undefined && { seeds: [`${this.#seed}:${simulatedPort}`] }),
    }
    this.#options.set(host, options)
    return options
  }

  start(process: Process): Application {
    const { history } = this
    const { roles = [], zone = process.machine ?? process.host } = this.#options.get(process.host)!
    const running = this.#truth.lives.filter((life) => life.process.endMs === Infinity)
    if (running.flatMap(({ startKeys }) => startKeys).length * fillerBytes > replyBytes)
      history.count('joins with more state than fits in a reply')
    const life = this.#truth.follow(process, { roles, zone })
    const fillers = this.#hasLargeState ? history.dice.one([10, 10, 60, 150]) : 0
    const application = startApplication(this.#truth, life, this.#mapWrites, fillers)
    this.#applications.set(process, application)
    return application
  }

  async afterDeploy(platform: Platform): Promise<void> {
    const { history } = this
    const { dice } = history
    const staying = (): Process[] => history.running.filter(({ leaveMs }) => leaveMs === Infinity)
    const seed = dice.one(staying())
    this.#seed = seed.host
    history.note(`new processes use ${seed.id} as their only seed`)
    const others = staying().filter((process) => process !== seed)
    await platform.untilUp(platform.start())
    while (others.length > 0) {
      await Promise.all(others.splice(0, dice.between(1, 2)).map((process) => this.#restart(platform, process)))
      if (this.#hasLargeState) this.#burst(dice.one(staying()))
      await history.sleep(dice.one([20, 1000, 4000]))
    }
    await this.#restart(platform, seed)
    history.count('restarts of the only seed')
    await history.sleep(dice.one([20, 1000]))
    // This process never returns, so that its peers declare it failed.
    platform.kill(dice.one(staying().filter(({ host }) => host !== seed.host)))
    await platform.untilUp(platform.start())
  }

  check(): void {
    for (const process of this.history.running)
      for (const follower of this.#applications.get(process)!.followers) follower.compareAtRest()
  }

  /** Kills or stops a process, and starts another with its name, sometimes on a new host. */
  async #restart(platform: Platform, old: Process): Promise<void> {
    const { history } = this
    const { dice } = history
    if (dice.chance(0.5)) platform.kill(old)
    else platform.terminate(old)
    await firstValueFrom(old.ended$)
    await history.sleep(dice.one([1, 200, 3000]))
    const host = old.host === this.#seed || dice.chance(0.7) ? old.host : `${old.host}-moved`
    this.#movedNames.set(host, old.name)
    const next = platform.start({ host, machine: old.machine })
    history.count('restarts under one name')
    // In a busy cluster, writes that were meant for the old process reach the new one before it has joined.
    for (let writes = dice.one([0, 10]); writes > 0; writes--) {
      const writer = dice.one(history.running)
      if (writer.leaveMs === Infinity) this.#applications.get(writer)!.publisher.set('item:1')
      await history.sleep(3)
    }
    await platform.untilUp(next)
  }

  /** Changes a process's readiness behind more writes than fit in one message. */
  #burst(process: Process): void {
    const { publisher } = this.#applications.get(process)!
    publisher.fill(150)
    publisher.toggleStandDown()
  }
}
