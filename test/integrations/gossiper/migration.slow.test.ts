import { setTimeout as delay } from 'node:timers/promises'
import { untilValue } from '../../support/polling.js'
import { Member } from './member.js'

const ports = [7400, 7401, 7402, 7403]
const seeds = ['127.0.0.1:7400', '127.0.0.1:7401']
const optionsOf = (port: number) => ({ port, seeds: seeds.filter((seed) => seed !== `127.0.0.1:${port}`) })

const polling = { timeoutMs: 90_000, intervalMs: 100 }

/** A cluster of old processes that are replaced one at a time, while every process keeps writing. */
class RollingMigration {
  readonly members = ports.map((port) => new Member('old', optionsOf(port)))
  readonly failures: string[] = []
  /** The latest `count` that each process wrote, by process name. */
  readonly #written = new Map<string, number>()
  #writing: Promise<void> = Promise.resolve()
  #isOver = false

  constructor() {
    for (const member of this.members) this.#watch(member)
  }

  async start(): Promise<void> {
    for (const member of this.members) {
      await member.call('start')
      await member.call('setLocalState', 'once', `at the start of ${member.name}`)
    }
    this.#writing = this.#write()
  }

  /** Kills the old process on `port` and starts a new one in its place. */
  async replace(port: number): Promise<void> {
    const next = new Member('new', { ...optionsOf(port), legacy: true })
    this.#watch(next)
    await next.loaded()
    const place = ports.indexOf(port)
    const former = this.members.splice(place, 1)[0]!
    await this.untilSeen(former.name)
    await former.kill()
    await next.call('start')
    this.members.splice(place, 0, next)
  }

  /** Resolves once every other process has seen the named process's writes so far. */
  async untilSeen(name: string): Promise<void> {
    const written = this.#written.get(name) ?? 0
    for (const member of this.members) {
      if (member.name === name) continue
      await untilValue(
        () => member.call('peerValue', name, 'count'),
        (count) => Number(count) >= written,
        polling,
      )
    }
  }

  /** Returns a matrix with each process's view of every process's value for `key`. */
  async views(key: string): Promise<unknown[][]> {
    const view = (member: Member) => ports.map((port) => member.call('peerValue', `127.0.0.1:${port}`, key))
    return Promise.all(this.members.map((member) => Promise.all(view(member))))
  }

  /** Resolves once each process has every process's value for `key`. */
  async untilComplete(key: string): Promise<void> {
    await untilValue(
      () => this.views(key),
      (views) => views.flat().every((value) => value !== null),
      polling,
    )
  }

  async end(): Promise<void> {
    this.#isOver = true
    await this.#writing
    await Promise.all(this.members.map((member) => member.kill()))
  }

  #watch(member: Member): void {
    member.on('peer_failed', (peer: string) => this.failures.push(`${peer}, by ${member.name} (${member.kind})`))
  }

  async #write(): Promise<void> {
    for (let count = 1; !this.#isOver; count++) {
      for (const member of this.members) {
        this.#written.set(member.name, count)
        await member.call('setLocalState', 'count', count)
      }
      await delay(100)
    }
  }
}

test('a rolling migration from grapevine 1.x loses no values and triggers no peer_failed events', async () => {
  const cluster = new RollingMigration()
  try {
    await cluster.start()
    for (const port of ports) await cluster.untilSeen(`127.0.0.1:${port}`)
    const once = ports.map((port) => `at the start of 127.0.0.1:${port}`)
    await cluster.untilComplete('once')

    for (const port of ports) {
      await cluster.replace(port)
      for (const each of ports) await cluster.untilSeen(`127.0.0.1:${each}`)
      // The new processes never set this key, so they must have inherited it.
      await cluster.untilComplete('once')
      expect(await cluster.views('once')).toEqual(ports.map(() => once))
    }

    for (const member of cluster.members) {
      await untilValue(
        () => member.call('legacyPeers'),
        (peers) => (peers as string[]).length === 0,
        polling,
      )
    }
    await Promise.all(cluster.members.map((member) => member.call('stopLegacy')))
    for (const port of ports) await cluster.untilSeen(`127.0.0.1:${port}`)
    expect(await cluster.views('once')).toEqual(ports.map(() => once))
    for (const member of cluster.members) expect(await member.call('livePeers')).toHaveLength(ports.length - 1)
    expect(cluster.failures).toEqual([])
  } finally {
    await cluster.end()
  }
}, 400_000)
