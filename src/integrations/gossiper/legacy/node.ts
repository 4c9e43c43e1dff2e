import type { Json } from '../../../gossip/index.js'
import { isDialable, parseAddress } from '../../../lib/pure/address.js'
import type { Peers } from '../peers.js'
import { type Answer, heartbeatKey, type Message, type Request, types, type Update } from './messages.js'

/** An entry in a peer's map. Every write increments the peer's version, including heartbeats, which are entries too. */
interface Entry {
  readonly key: string
  readonly value: Json
  readonly version: number
  /** The expiry time in Unix ms, or `undefined` if the entry never expires. */
  readonly expiresAt: number | undefined
}

/**
 * The threshold that separates old nodes (npm `grapevine` 1.x) from new nodes (this library). Old nodes count versions
 * and heartbeats from 0. New nodes count from their start time in Unix ms, which keeps versions increasing across
 * restarts. An old node never counts this high, so a heartbeat that reaches the threshold must come from a process that
 * speaks the new protocol.
 */
const minNewVersion = 1e12

/** A peer is considered failed after this many ticks without a new heartbeat. Old nodes wait about 20 ticks. */
const silentTicks = 30

/** For this many ticks after starting, we ask peers for the values of the old process we're replacing. */
const inheritingTicks = 10

/** The maximum number of peers we track. Any further peers are ignored. */
const maxPeers = 16_384

/**
 * The old protocol's logic, without I/O. Answers messages as npm `grapevine` 1.x does, and passes updates to `peers`.
 * Call `tick` once a second.
 */
export class LegacyNode {
  readonly #own: LegacyPeer
  readonly #others = new Map<string, LegacyPeer>()
  /** Keys inherited from the old process, with their original versions. */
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

  /** Returns the names of the live or dead peers. */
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

  /**
   * Advances by one second. We measure a peer's silence in ticks rather than clock time. Ticks stop while this process
   * is paused, so our own pause doesn't make peers look failed.
   */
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
   * Builds a request for the values of the old process we're replacing. We can't just wait for peers to contact us,
   * because upgraded peers stop using the old protocol with us once they've reached us over the new one.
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
        // Versions start at the process's start time, so the previous process at this address may have used higher ones
        // if its clock was ahead. Skip past them, or peers would ignore our writes as outdated.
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

  /** Inherits the old process's latest value for a key, unless this process has already set that key itself. */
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

  /** Adds a peer that we heard about from another node, provided the peer's name is an address we can connect to. */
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

/** One node's state in the old protocol, either ours or a peer's. */
class LegacyPeer {
  /** Each key's latest entry, in version order. */
  readonly entries = new Map<string, Entry>()
  /** Ticks since the node's last heartbeat, or `undefined` for a seed we've never heard from. */
  silentFor: number | undefined
  /** Whether the node's process also speaks the new protocol. */
  speaksNew = false

  constructor(
    readonly name: string,
    public maxVersion = 0,
  ) {}

  /** Writes a key. For our own writes, omit `version` to use the next one. */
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

  /**
   * Returns the entries that are newer than `version`, in ascending order. The order matters, because old nodes ignore
   * an entry if they've already seen a higher version.
   */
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
