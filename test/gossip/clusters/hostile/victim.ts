import assert from 'node:assert'
import { isRight } from 'fp-ts/lib/Either.js'
import type { FlatOptions } from '../../../../src/gossip/node/options/config.js'
import { GossipNode } from '../../../../src/gossip/core/node.js'
import { seededRandom } from '../../../../src/lib/random.js'
import { jsonCodec } from '../../../../src/gossip/network/wire/codec.js'
import { memoryIsBounded } from '../../../system/fault-simulation/checkers/bounds.js'
import { indexesMatch } from '../../../system/fault-simulation/checkers/indexes.js'
import { eventsInOrder } from '../../../system/fault-simulation/checkers/membership-events.js'
import { messagesFit } from '../../../system/fault-simulation/checkers/messages.js'
import { neverGoesBack } from '../../../system/fault-simulation/checkers/monotonic.js'
import type { Checker, Step } from '../../../system/fault-simulation/checkers/step.js'
import { updatesInOrder } from '../../../system/fault-simulation/checkers/update-order.js'
import { Dice } from '../../../system/fault-simulation/simulation/dice.js'
import { RecordedCluster, type RecordedNode } from '../recorded-cluster.js'
import { Liar } from './liar.js'

const keys = ['a', 'b', '__proto__', 'c']
const addresses = ['a:1', 'b:1', 'seed:7000', '[::1]:7000']

/** Returns random settings, with limits low enough for the test to reach them. */
const settingsOf = (dice: Dice) =>
  ({
    maxEntryBytes: 300,
    failedGraceMs: dice.one([100, 3000, 20_000, 100_000]),
    tombstoneGraceMs: dice.one([100, 3000]),
    maxMessageBytes: dice.one([1400, 2048, 8192]),
    maxDigestBytes: dice.one([200, 400, 1000, 4000]),
    maxPeers: dice.one([1, 3, 8, 50]),
    maxKeysPerPeer: dice.one([4, 5, 20]),
    maxStateBytes: dice.one([1024, 2000, 10_000]),
    rumorFanout: dice.one([0, 3]),
    rumorDelayMs: dice.one([1, 20, 5000]),
    partners: dice.one([0, 4]),
    fanout: dice.one([1, 3]),
    probePhi: dice.one([0.01, 0.3, 1.5]),
    evaluationIntervalMs: dice.one([10, 250, 4000]),
  }) satisfies FlatOptions

/** A node that receives forged messages while its clock jumps and its application writes. */
export class Victim {
  readonly #dice: Dice
  readonly #cluster: RecordedCluster
  readonly #node: RecordedNode
  readonly #liar: Liar
  readonly #codec: ReturnType<typeof jsonCodec>
  readonly #checkers: readonly Checker[]
  readonly #violations: string[] = []

  constructor(seed: number) {
    const random = seededRandom(seed)
    this.#dice = new Dice(random)
    const settings = settingsOf(this.#dice)
    this.#codec = jsonCodec(settings.maxMessageBytes)
    this.#checkers = [
      indexesMatch(),
      memoryIsBounded(settings),
      messagesFit(this.#codec),
      neverGoesBack(),
      eventsInOrder(),
      updatesInOrder(),
      (step) => this.#unreadable(step),
    ]
    this.#cluster = new RecordedCluster(settings, {
      seed,
      watch: (node, input, effects) => {
        assert(node instanceof GossipNode)
        const faults = this.#checkers.flatMap((check) => check({ node, input, effects }) ?? [])
        this.#violations.push(...faults.map((fault) => `${fault} (after ${JSON.stringify(input)})`))
      },
    })
    this.#node = this.#cluster.add('me', { seeds: ['seed'] })
    this.#liar = new Liar(random, this.#node.state)
    this.#cluster.network.tap((message) => message.type === 'digest' && this.#liar.asked.push(message))
  }

  /**
   * Runs `count` random steps, or fewer if the node stops because of a name conflict. Throws on the first violation.
   */
  live(count: number): void {
    for (let i = 0; i < count; i++) {
      if (this.#node.isRunning) this.#passTime()
      if (this.#node.isRunning) this.#act()
      const [violation] = [...this.#violations, ...this.#node.reported('internal-error').map(({ message }) => message)]
      if (violation !== undefined) throw new Error(violation)
    }
  }

  #passTime(): void {
    const dice = this.#dice
    const cluster = this.#cluster
    const time = cluster.time('me')
    if (dice.chance(0.01)) time.step(dice.one([-1e5, 1e5, 4e10, -4e10]))
    if (dice.chance(0.35)) cluster.advanceBy(dice.one([1, 5, 100, 1000]))
    if (!dice.chance(0.005)) return
    time.pause()
    cluster.advanceBy(dice.one([10_000, 100_000]))
    time.resume()
  }

  #act(): void {
    const dice = this.#dice
    const { gossip } = this.#node
    const what = dice.between(1, 100)
    if (what <= 78) {
      const decoded = this.#codec.decode(this.#codec.encode(this.#liar.message()))
      if (isRight(decoded)) this.#node.receive(decoded.right)
    } else if (what <= 88) {
      gossip.set(
        dice.one(keys),
        this.#liar.value(),
        dice.one([undefined, { ttlMs: 10 }, { ttlMs: 1000 }, { ttlMs: 1e12 }]),
      )
    } else if (what <= 93) {
      gossip.delete(dice.one(keys))
    } else {
      const kind = dice.one(['unreachable', 'disconnected', 'not-sent'] as const)
      this.#node.receiveProblem({
        kind,
        address: dice.one(addresses),
        outbound: true,
        refused: dice.chance(0.5),
        detail: 'x',
      })
    }
  }

  #unreadable({ effects }: Step): string | undefined {
    for (const effect of effects) {
      if (effect.kind !== 'send' && effect.kind !== 'reply') continue
      const decoded = this.#codec.decode(this.#codec.encode(effect.message))
      if (!isRight(decoded)) return `nobody can read its ${effect.message.type}: ${decoded.left.detail}`
    }
    return undefined
  }
}
