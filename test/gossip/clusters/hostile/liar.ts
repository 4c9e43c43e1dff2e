import type { Address } from '../../../../src/lib/pure/address.js'
import type { Json } from '../../../../src/lib/pure/json.js'
import type {
  Delta,
  DeltaEntry,
  DigestMessage,
  Message,
  PeerName,
  DigestRow,
  Sender,
  SuspicionReport,
} from '../../../../src/gossip/core/state/messages/message.js'
import { Dice } from '../../../system/fault-simulation/simulation/dice.js'
import type { Random } from '../../../../src/lib/pure/random.js'
import { deleted, expired, set } from '../../core/support/make.js'
import type { RecordedNode } from '../recorded-cluster.js'

const most = Number.MAX_SAFE_INTEGER
const names = ['me', '__proto__', 'constructor', 'a:1', 'b:1', ...Array.from({ length: 12 }, (_, i) => `p${i}`)]
const keys = ['k', '__proto__', 'a', 'b', 'c', 'd']
const hosts = ['a', 'b', 'me', '::1', 'x'.repeat(253)]

/**
 * Generates well-formed messages with false contents. It reads the victim's state to make them plausible enough not to
 * be ignored.
 */
export class Liar {
  readonly #dice: Dice
  readonly #firstGeneration: number
  /** The digests that the victim has sent, oldest first. */
  readonly asked: DigestMessage[] = []

  constructor(
    random: Random,
    private readonly victim: RecordedNode['state'],
  ) {
    this.#dice = new Dice(random)
    this.#firstGeneration = victim.own.generation
  }

  message(): Message {
    const envelope = { cluster: 'simulation', sender: this.#sender() }
    switch (this.#dice.between(0, 4)) {
      case 0: {
        const complete = this.#dice.chance(0.6)
        const asked = {
          exchange: this.#count(),
          to: this.#dice.one(['me:7000', 'seed:7000']),
          complete,
        }
        return {
          type: 'digest',
          ...envelope,
          ...asked,
          declined: this.#declined(),
          rows: this.#list(8, () => this.#row()),
        }
      }
      case 1: {
        const exchange = this.#dice.chance(0.8) ? (this.asked.at(-1)?.exchange ?? 1) : this.#count()
        const answer = { exchange, declined: this.#declined() }
        return { type: 'reply', ...envelope, ...answer, rows: this.#list(8, () => this.#row()), deltas: this.#deltas() }
      }
      case 2: {
        const rows = this.#list(8, () => this.#row())
        return { type: 'pull', ...envelope, pull: this.#count(), windowBytes: this.#count(), rows }
      }
      case 3:
        return { type: 'deltas', ...envelope, pull: this.#maybe(0.5, () => this.#count()), deltas: this.#deltas() }
      default:
        return { type: 'rumor', ...envelope, deltas: this.#deltas(), suspicions: this.#suspicions() }
    }
  }

  value(): Json {
    return this.#dice.one([1, -0, 'x', 'y'.repeat(60), { __proto__x: 1 }, null, [1, [2]], true])
  }

  #sender(): Sender {
    return { name: this.#name(), address: this.#address(), generation: this.#generation() }
  }

  #row(): DigestRow {
    const name = this.#name()
    const alive = { status: 'alive', ageMs: 0 } as const
    if (this.#dice.chance(0.1)) return { name, generation: 0, heartbeat: 0, maxVersion: 0, gcVersion: 0, ...alive }
    const held = { heartbeat: this.#count(), maxVersion: this.#count(), gcVersion: this.#count() }
    return { name, generation: this.#generation(), ...held, ...this.#life() }
  }

  #deltas(): Delta[] {
    return this.#list(4, () => this.#delta())
  }

  #delta(): Delta {
    const peer = { name: this.#name(), address: this.#address(), generation: this.#generation() }
    const fromVersion = this.#dice.chance(0.6) ? this.#dice.between(0, 4) : this.#count()
    let last = fromVersion
    const used = this.#dice.some(keys, this.#dice.between(0, 4)).filter(() => last < most - 20)
    const entries = used.map((key) => {
      last += this.#dice.between(1, 3)
      return this.#entry(last, key)
    })
    const toVersion = Math.min(most, last + (this.#dice.chance(0.3) ? this.#dice.between(0, 2) : 0))
    const senderMaxVersion = Math.min(most, toVersion + (this.#dice.chance(0.4) ? this.#dice.between(0, 9) : 0))
    const gcVersion = this.#dice.chance(0.6) ? 0 : Math.min(senderMaxVersion, this.#count())
    return {
      ...peer,
      heartbeat: this.#count(),
      ...this.#life(),
      fromVersion,
      gcVersion,
      toVersion,
      senderMaxVersion,
      entries,
    }
  }

  /** Generates suspicions about the victim, its peers or unknown nodes. */
  #suspicions(): readonly SuspicionReport[] | undefined {
    return this.#maybe(0.7, () => this.#list(5, () => this.#suspicion()))
  }

  #suspicion(): SuspicionReport {
    const { own, peers } = this.victim
    const peer = this.#dice.chance(0.8) ? peers.stateOf(this.#name()) : undefined
    const { name, generation, heartbeat } = peer ?? own
    const names = () => (this.#dice.chance(0.3) ? [] : this.#list(6, () => this.#name()))
    const reporters = { unansweredBy: names(), unreachableFrom: names() }
    const near = heartbeat + this.#dice.one([-1, 0, 1, 20, 65_536, 65_537])
    const said = this.#dice.chance(0.8) ? Math.min(most, Math.max(0, near)) : this.#count()
    if (this.#dice.chance(0.8)) return { name, generation, heartbeat: said, ...reporters }
    return { name: this.#name(), generation: this.#generation(), heartbeat: said, ...reporters }
  }

  #entry(version: number, key: string): DeltaEntry {
    const dice = this.#dice
    if (dice.chance(0.3)) return dice.one([deleted, expired])(version, key)
    const remainingMs = dice.chance(0.6) ? Infinity : dice.one([1, 50, 5000, most])
    return set(version, key, this.value(), remainingMs)
  }

  #declined(): readonly PeerName[] | undefined {
    return this.#maybe(0.3, () => this.#list(5, () => this.#name()))
  }

  #life(): Pick<DigestRow, 'status' | 'ageMs'> {
    if (this.#dice.chance(0.75)) return { status: 'alive', ageMs: 0 }
    return { status: this.#dice.one(['failed', 'left']), ageMs: this.#dice.one([0, 10, 500, 5000, 1e6, most]) }
  }

  #count(): number {
    if (this.#dice.chance(0.5)) return this.#dice.between(0, 20)
    if (this.#dice.chance(0.6)) return this.#dice.between(0, 200)
    return this.#dice.one([0, 1, 2, 1e6, 2 ** 31, 2 ** 32, most - 1, most])
  }

  /** Usually returns the victim's first generation, and otherwise a nearby or extreme one. */
  #generation(): number {
    const generationAt = (ms: number): number => this.#firstGeneration + 1024 * ms
    if (this.#dice.chance(0.7)) return generationAt(0)
    const near = generationAt(this.#dice.one([-1e5, -1, 1, 1000, 5000])) + this.#dice.between(0, 2)
    return this.#dice.chance(0.8) ? near : this.#dice.one([1, most, generationAt(5e11), generationAt(4e10)])
  }

  #name(): PeerName {
    return this.#dice.one(names)
  }

  #address(): Address {
    return { host: this.#dice.one(hosts), port: this.#dice.one([1, 7000, 65_535]) }
  }

  #list<T>(limit: number, make: () => T): T[] {
    return Array.from({ length: this.#dice.between(0, limit - 1) }, make)
  }

  #maybe<T>(probability: number, make: () => T): T | undefined {
    return this.#dice.chance(probability) ? make() : undefined
  }
}
