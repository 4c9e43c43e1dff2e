// A shared map under random faults, compared with a model: a plain Map that applies the writes in their real order.
import type { Json } from '../../src/index.js'
import { contentOf, MapCluster } from './support.js'

/** Clocks are off by up to half of this. Writes of one key are further apart, so the model need not know any clock. */
const skewMs = 4000

interface Write {
  /** Unique, and rising. `undefined` for a deletion. */
  readonly value: number | undefined
  readonly atMs: number
  readonly expires: boolean
}

/**
 * Deploys, crashes, restarts, pauses, partitions and packet loss, with writes between them. Before a process is killed, all
 * writes are confirmed, as the guide demands. `leave` gets no such help.
 */
class Storm {
  readonly cluster: MapCluster
  readonly #model = new Map<string, Write>()
  readonly #regressions: string[] = []
  #count = 0

  constructor(
    seed: number,
    private readonly keyCount: number,
  ) {
    this.cluster = new MapCluster({ seed, link: { latencyMs: 5 } })
  }

  async run(steps: number): Promise<void> {
    const { cluster } = this
    for (let i = 0; i < 4; i++) this.#join()
    this.#write(this.keyCount)
    const faults: (() => Promise<void> | void)[] = [
      this.#deploy,
      this.#crashAllButOne,
      this.#restart,
      this.#pause,
      this.#partition,
      this.#loseMessages,
    ]
    const first = this.#below(faults.length)
    for (let step = 0; step < steps; step++) {
      await faults[step < faults.length ? (first + step) % faults.length : this.#below(faults.length)]!.call(this)
      this.#write(5)
      cluster.advanceBy(this.#below(3000))
    }
    await this.#confirm()
    cluster.advanceBy(20_000)
    expect(cluster.diagnostics.filter(({ kind }) => /^(map-|clock-|leave-)/.test(kind))).toEqual([])
    for (const name of [...cluster.names, this.#join()]) expect(contentOf(cluster.map(name))).toEqual(this.#expected())
    expect(this.#regressions).toEqual([])
    expect(cluster.publishedCopies()).toBe(this.#model.size)
  }

  #deploy(): void {
    this.#awaitAgreement()
    for (const name of this.cluster.names) {
      this.#join()
      this.#write(3, name)
      this.cluster.retire(name)
    }
  }

  async #crashAllButOne(): Promise<void> {
    await this.#confirm()
    const survivor = this.#anyNode()
    for (const name of this.cluster.names) if (name !== survivor) this.cluster.crash(name)
    this.cluster.advanceBy(this.#below(8000))
    for (let i = 0; i < 3; i++) {
      // Whenever a node becomes ready, it has all that was confirmed.
      const map = this.cluster.map(this.#join())
      const lasting = [...this.#model].filter(([, { expires }]) => !expires)
      expect(lasting.filter(([key, { value }]) => map.get(key) !== value)).toEqual([])
    }
  }

  async #restart(): Promise<void> {
    await this.#confirm()
    const name = this.#anyNode()
    this.cluster.crash(name)
    this.#join(name)
  }

  #pause(): void {
    const [paused, writer] = this.cluster.names as [string, string]
    this.#write(3, paused)
    this.cluster.pause(paused)
    this.cluster.advanceBy(this.#below(15_000))
    this.#write(5, writer)
    this.cluster.resume(paused)
  }

  #partition(): void {
    this.cluster.network.partition(this.cluster.names.slice(0, 1 + this.#below(2)))
    for (let i = 0; i < 4; i++) {
      this.#write(5)
      this.cluster.advanceBy(this.#below(8000))
    }
    this.cluster.network.heal()
  }

  #loseMessages(): void {
    this.cluster.network.setLinks({ loss: 0.25 })
    this.#write(10)
    this.cluster.advanceBy(this.#below(5000))
    this.cluster.network.setLinks({ loss: 0 })
  }

  #join(name = `node-${this.#count++}`): string {
    const map = this.cluster.open(name, {}, { clockOffsetMs: this.#below(skewMs) - skewMs / 2 })
    // A node that has shown a value never shows it again, nor an earlier one.
    const highest = new Map<string, number>()
    map.changes$.subscribe(({ key, value }) => {
      if (value === undefined) return
      if ((value as number) <= (highest.get(key) ?? -1)) this.#regressions.push(`${name}: ${key}`)
      highest.set(key, value as number)
    })
    this.cluster.until(() => map.isReady)
    return name
  }

  #write(count: number, writer?: string): void {
    const atMs = this.cluster.scheduler.now()
    for (let i = 0; i < count; i++) {
      const key = `key-${count === this.keyCount ? i : this.#below(Math.min(this.keyCount, 30))}`
      if (atMs - (this.#model.get(key)?.atMs ?? -Infinity) <= skewMs) continue
      const map = this.cluster.map(writer ?? this.#anyNode())
      const kind = this.#below(10)
      const write = { value: kind < 3 ? undefined : this.#count++, atMs, expires: kind === 3 }
      if (write.value === undefined) map.delete(key)
      else map.set(key, write.value, write.expires ? { ttlMs: 10_000 } : undefined)
      this.#model.set(key, write)
    }
  }

  /** Waits until each node sees all others alive and with their map. */
  #awaitAgreement(): void {
    const { cluster } = this
    const agrees = (name: string): boolean => {
      const alive = [...cluster.gossip(name).members.values()].filter(({ status }) => status === 'alive')
      return (
        alive.map(({ address }) => address.host).join() ===
        [...cluster.names].sort((a, b) => (`${a}:` < `${b}:` ? -1 : 1)).join()
      )
    }
    expect(cluster.runUntil(() => cluster.names.every(agrees), 60_000)).toBeDefined()
  }

  async #confirm(): Promise<void> {
    const { cluster } = this
    this.#awaitAgreement()
    const options = { peers: cluster.names.length - 1, timeoutMs: 50_000 }
    await cluster.settle(Promise.all(cluster.names.map((name) => cluster.map(name).replicated(options))))
  }

  #expected(): Record<string, Json | undefined> {
    const lasting = [...this.#model].filter(([, { value, expires }]) => value !== undefined && !expires)
    return Object.fromEntries(lasting.map(([key, { value }]) => [key, value]))
  }

  #anyNode(): string {
    return this.cluster.names[this.#below(this.cluster.names.length)]!
  }

  #below(count: number): number {
    return Math.floor(this.cluster.random() * count)
  }
}

const seeds = Array.from({ length: Number(process.env['STORMS'] ?? 8) }, (_, i) => i + 1)

test.each(seeds)('after storm %i, all nodes hold the last write of each key, and one publishes it', (seed) =>
  new Storm(seed, 20).run(12),
)

test('after a storm with 10,000 entries, all nodes hold the last write of each key', () => new Storm(1, 10_000).run(6))

describe('forgetting deletions', () => {
  it('bounds the entries of a cluster, and keeps its old values', () => {
    const cluster = new MapCluster()
    const [a, b] = cluster.joinAll('a', 'b')
    a.set('old', 1)
    for (let i = 0; i < 6; i++) cluster.churn(i % 2 === 0 ? 'a' : 'b')
    expect(cluster.publishedCopies()).toBe(2001)
    expect([a, b, cluster.join('c')].map(contentOf)).toEqual(Array(3).fill({ old: 1 }))
    expect(cluster.reported('map-outdated')).toEqual([])
  })

  it('does not begin while a map has fewer than 1,000 of them', () => {
    const cluster = new MapCluster()
    const [a] = cluster.joinAll('a', 'b')
    for (let batch = 0; batch < 3; batch++) {
      for (let i = 0; i < 333; i++) a.delete(`${batch} ${i}`)
      cluster.advanceBy(610_000)
    }
    cluster.advanceBy(1_220_000)
    expect(cluster.publishedCopies()).toBe(999)
  })

  it.each([2, 3, 4])('brings no deleted value back after a partition of %i marks, and keeps recent writes', (marks) => {
    const cluster = new MapCluster()
    const [a, b] = cluster.joinAll('a', 'b')
    b.set('stays', 1)
    b.set('deleted', 1)
    cluster.advanceBy(1000)
    cluster.network.partition(['b'])
    a.delete('deleted')
    for (let i = 0; i < marks; i++) cluster.churn('a')
    b.set('recent', 1)
    const seen: string[] = []
    a.changes$.subscribe(({ key }) => seen.push(key))
    cluster.network.heal()
    cluster.advanceBy(60_000)
    expect([a, b, cluster.join('c')].map(contentOf)).toEqual(Array(3).fill({ stays: 1, recent: 1 }))
    expect(seen).toEqual(['recent'])
    expect(cluster.reported('map-outdated').map(({ node }) => node)).toEqual(marks > 2 ? ['b'] : [])
  })
})
