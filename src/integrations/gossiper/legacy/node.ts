import type { Json } from '../../../gossip/index.js'
import { isDialable, parseAddress } from '../../../lib/pure/address.js'
import type { Peers } from '../peers.js'
import { type Answer, heartbeatKey, type Message, type Request, types, type Update } from './messages.js'

/** One entry of a peer's map. Versions rise with each write of the peer, and with each of its heartbeats, which are entries, too. */
interface Entry {
  readonly key: string
  readonly value: Json
  readonly version: number
  /** Unix ms; `undefined` for never. */
  readonly expiresAt: number | undefined
}

/**
 * Old nodes count versions and heartbeats from 0, new ones from the time of their start in Unix ms. So versions rise from one
 * process to the next at the same address, and a heartbeat tells whether its process speaks the new protocol.
 */
const minNewVersion = 1e12

/** A peer without a new heartbeat for this many ticks has failed. Old nodes take about 20. */
const silentTicks = 30

/** For this many ticks after its start a node asks others for the values of the old process that it replaces. */
const inheritingTicks = 10

/** Peers above this limit are ignored. */
const maxPeers = 16_384

/**
 * A node of the old protocol without its sockets. It answers messages as npm `grapevine` 1.x does, and passes updates to
 * `peers`. Call `tick` once a second.
 */
export class LegacyNode {
  readonly #own: LegacyPeer
  readonly #others = new Map<string, LegacyPeer>()
  /** Keys taken over from the old process, with the versions that they had there. */
  readonly #inherited = new Map<string, number>()
  #heartbeat: number
  #ticks = 0

  /**
   * @param startedAtMs Unix ms.
   * @param inherit Called with each value that is taken over from the old process at this address.
   */
  constructor(
    name: string,
    readonly seeds: readonly string[],
    startedAtMs: number,
    readonly peers: Peers,
    private readonly inherit: (key: string, value: Json, expiresAt: number | undefined) => void,
  ) {
    this.#own = new LegacyPeer(name, startedAtMs)
    this.#heartbeat = startedAtMs
    this.#beat()
    for (const seed of seeds) this.#others.set(seed, new LegacyPeer(seed))
  }

  /** The other nodes that are thought to be alive, or those that are not. */
  names(which: 'alive' | 'dead'): string[] {
    const isAlive = ({ silentFor = 0 }: LegacyPeer): boolean => silentFor < silentTicks
    return [...this.#others.values()].filter((peer) => isAlive(peer) === (which === 'alive')).map(({ name }) => name)
  }

  /** The live nodes whose processes speak the new protocol as well. */
  newSpeakers(): string[] {
    return this.names('alive').filter((name) => this.#others.get(name)?.speaksNew === true)
  }

  set(key: string, value: Json, expiresAt?: number): void {
    if (key === heartbeatKey) return
    this.#inherited.delete(key)
    this.#own.write(key, value, expiresAt)
  }

  /** A second has passed. Silence is counted in ticks, so that a pause of this process does not make a peer fail. */
  tick(nowMs: number): void {
    this.#ticks += 1
    this.#beat()
    this.#own.expire(nowMs)
    for (const [name, other] of this.#others) {
      for (const key of other.expire(nowMs)) this.peers.remove('legacy', name, key)
      if (other.silentFor === undefined) continue
      other.silentFor += 1
      if (other.silentFor === silentTicks) this.peers.down('legacy', name)
    }
  }

  request(): Request {
    const maps = [this.#own, ...this.#others.values()]
    const digest = maps.map(({ name, maxVersion }) => [name, { maxVersionSeen: maxVersion }] as const)
    return { type: types.request, digest: Object.fromEntries(digest) }
  }

  /**
   * Asks for the values of the old process that this one replaces. This must not wait for the exchanges that others begin: a peer that
   * speaks the new protocol ends the old one with this node as soon as it knows it.
   */
  inheritanceRequest(): Request {
    return { type: types.request, digest: { [this.#own.name]: { maxVersionSeen: 0 } } }
  }

  /** Applies a message, and returns the reply if there is one. */
  reply(message: Message, nowMs: number): Message | undefined {
    if (message.type === types.request) return this.#answer(message)
    for (const [peer, key, value, version, expiresAt] of message.updates) {
      const entry = { key, value, version, expiresAt: expiresAt ?? undefined }
      if (!isExpired(entry, nowMs)) this.#learn(peer, entry)
    }
    if (message.type === types.completion) return undefined
    const requests = Object.entries(message.request_digest)
    return {
      type: types.completion,
      updates: requests.flatMap(([name, version]) => this.#peerNamed(name)?.after(version) ?? []),
    }
  }

  #answer({ digest }: Request): Answer {
    const requests: [string, number][] = []
    const updates: Update[][] = []
    for (const [name, { maxVersionSeen }] of Object.entries(digest)) {
      const map = this.#peerNamed(name) ?? this.#meet(name)
      if (map === undefined) continue
      if (map === this.#own) {
        if (this.#ticks < inheritingTicks && maxVersionSeen > 0) requests.push([name, 0])
        // A former process of this name had a clock that was ahead: others would ignore all that this one writes.
        if (maxVersionSeen > map.maxVersion) map.raiseAbove(maxVersionSeen)
      } else if (maxVersionSeen > map.maxVersion) requests.push([name, map.maxVersion])
      updates.push(map.after(maxVersionSeen))
    }
    return { type: types.answer, request_digest: Object.fromEntries(requests), updates: updates.flat() }
  }

  #learn(name: string, entry: Entry): void {
    if (name === this.#own.name) return this.#inheritFrom(entry)
    const { key, value, version, expiresAt } = entry
    const other = this.#others.get(name)
    if (other === undefined || version <= other.maxVersion) return
    other.write(key, value, expiresAt, version)
    if (key !== heartbeatKey) return this.peers.set('legacy', name, key, value, expiresAt)
    other.silentFor = 0
    other.speaksNew = typeof value === 'number' && value >= minNewVersion
    this.peers.up('legacy', name)
  }

  /** Inherits the latest value of the old process, unless this one has set the key itself. */
  #inheritFrom({ key, value, version, expiresAt }: Entry): void {
    if (key === heartbeatKey || version >= minNewVersion) return
    if (this.#own.entries.has(key) && (this.#inherited.get(key) ?? Infinity) >= version) return
    this.inherit(key, value, expiresAt)
    this.#own.write(key, value, expiresAt)
    this.#inherited.set(key, version)
  }

  #peerNamed(name: string): LegacyPeer | undefined {
    return name === this.#own.name ? this.#own : this.#others.get(name)
  }

  /** Adds a peer that another node knows, if its name is an address. */
  #meet(name: string): LegacyPeer | undefined {
    const address = parseAddress(name)
    if (address === undefined || !isDialable(address) || this.#others.size >= maxPeers) return undefined
    const other = new LegacyPeer(name)
    other.silentFor = 0
    this.#others.set(name, other)
    this.peers.up('legacy', name)
    return other
  }

  #beat(): void {
    this.#heartbeat += 1
    this.#own.write(heartbeatKey, this.#heartbeat, undefined)
  }
}

const isExpired = ({ expiresAt }: Entry, nowMs: number): boolean => expiresAt !== undefined && expiresAt <= nowMs

/** The map of one node of the old protocol: this one, or a peer. */
class LegacyPeer {
  /** The latest entry of each key, in the order of their versions. */
  readonly entries = new Map<string, Entry>()
  /** Ticks since its last heartbeat; `undefined` for a seed that was never heard of. */
  silentFor: number | undefined
  /** Whether its process speaks the new protocol as well. */
  speaksNew = false

  constructor(
    readonly name: string,
    public maxVersion = 0,
  ) {}

  /** Writes a key. Its owner does so with the next version. */
  write(key: string, value: Json, expiresAt: number | undefined, version = this.maxVersion + 1): void {
    this.maxVersion = version
    this.entries.delete(key)
    this.entries.set(key, { key, value, version, expiresAt })
  }

  /** Writes all keys again, with versions above the given one. */
  raiseAbove(version: number): void {
    this.maxVersion = version
    for (const { key, value, expiresAt } of [...this.entries.values()]) this.write(key, value, expiresAt)
  }

  /** The entries above a version, in ascending order. Old nodes ignore an entry that follows a higher version. */
  after(version: number): Update[] {
    return [...this.entries.values()]
      .filter((entry) => entry.version > version)
      .map((entry) => [this.name, entry.key, entry.value, entry.version, entry.expiresAt ?? null])
  }

  /** Removes the expired entries, and returns their keys. */
  expire(nowMs: number): string[] {
    const expired = [...this.entries.values()].filter((entry) => isExpired(entry, nowMs)).map(({ key }) => key)
    for (const key of expired) this.entries.delete(key)
    return expired
  }
}
