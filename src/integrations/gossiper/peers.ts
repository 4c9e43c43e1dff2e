import { isDeepStrictEqual } from 'node:util'
import type { Subscription } from 'rxjs'
import type { Gossip, Json } from '../../index.js'
import { formatAddress } from '../../core/lib/address.js'
import { type Emit, PeerState } from './events.js'

/** The protocol that delivered an update: that of this library, or that of npm `grapevine` 1.x. */
export type Protocol = 'gossip' | 'legacy'

interface Entry {
  readonly value: Json
  /** Unix ms; `undefined` for never. */
  readonly expiresAt: number | undefined
  readonly protocol: Protocol
}

interface Known {
  readonly state: PeerState
  readonly entries: Map<string, Entry>
  /** Whether the peer is alive, according to each protocol that knows it. */
  readonly heard: { [P in Protocol]?: boolean }
  isAlive: boolean
}

/**
 * The other processes and their values, merged from both protocols. Emits the events of the old package as they change.
 *
 * A peer is alive while it is alive by either protocol: a process that is being replaced changes from one to the other. Values
 * come from the new protocol as soon as a peer is alive by it.
 */
export class Peers {
  readonly #peers = new Map<string, Known>()
  readonly #seeds: ReadonlySet<string>

  /** @param seeds Names that are listed from the start, and count as alive until they fail. */
  constructor(
    seeds: readonly string[],
    private readonly emit: Emit,
  ) {
    this.#seeds = new Set(seeds)
    for (const name of this.#seeds) this.#add(name)
  }

  /** The names of all peers, or of those that are alive or not: seeds in their order, then the others sorted. */
  names(isAlive?: boolean): string[] {
    const names = new Set([...this.#seeds, ...[...this.#peers.keys()].sort()])
    return [...names].filter((name) => isAlive === undefined || isAlive === this.#peers.get(name)?.isAlive)
  }

  /** Whether a peer is alive by a protocol. */
  isAlive(protocol: Protocol, name: string): boolean {
    return this.#peers.get(name)?.heard[protocol] === true
  }

  state(name: string): PeerState {
    return this.#peers.get(name)?.state ?? new PeerState(name)
  }

  keys(name: string): string[] {
    return [...(this.#peers.get(name)?.entries.keys() ?? [])]
  }

  value(name: string, key: string): Json | undefined {
    return this.#peers.get(name)?.entries.get(key)?.value
  }

  /** A peer joined, or is back. */
  up(protocol: Protocol, name: string): void {
    const held = this.#peers.get(name)
    const known = held ?? this.#add(name)
    known.heard[protocol] = true
    if (held === undefined) this.emit('new_peer', known.state)
    else if (!known.isAlive) this.emit('peer_alive', name)
    known.isAlive = true
  }

  /** A peer failed or left. */
  down(protocol: Protocol, name: string): void {
    const known = this.#peers.get(name)
    if (known === undefined) return
    known.heard[protocol] = false
    if (!known.isAlive || known.heard.gossip === true || known.heard.legacy === true) return
    known.isAlive = false
    this.emit('peer_failed', name)
  }

  /** A peer set a key. */
  set(protocol: Protocol, name: string, key: string, value: Json, expiresAt: number | undefined): void {
    const known = this.#sourceOf(protocol, name)
    if (known === undefined) return
    const former = known.entries.get(key)
    known.entries.set(key, { value, expiresAt, protocol })
    // A value that arrives over both protocols causes one event.
    const isDuplicate = former !== undefined && former.protocol !== protocol && isDeepStrictEqual(former.value, value)
    if (!isDuplicate) this.emit('update', name, key, value, expiresAt)
  }

  /** A key of a peer expired or was deleted. */
  remove(protocol: Protocol, name: string, key: string): void {
    const entries = this.#sourceOf(protocol, name)?.entries
    const entry = entries?.get(key)
    if (entry === undefined) return
    entries?.delete(key)
    this.emit('expire', name, key, entry.value, entry.expiresAt)
  }

  /** A new process took the place of a peer, without the former values. */
  restarted(name: string): void {
    this.#peers.get(name)?.entries.clear()
  }

  /** Removes a peer that the node has forgotten. Seeds stay listed. */
  forget(name: string): void {
    const known = this.#peers.get(name)
    if (known?.heard.legacy === true) return
    if (this.#seeds.has(name)) known?.entries.clear()
    else this.#peers.delete(name)
  }

  /** A protocol was turned off. Peers that were alive only by that protocol fail. */
  end(protocol: Protocol): void {
    for (const [name, { heard }] of this.#peers) if (heard[protocol] === true) this.down(protocol, name)
  }

  /** This process starts again: values are forgotten, and peers other than seeds count as gone until they are heard of. */
  restart(): void {
    for (const [name, known] of this.#peers) {
      known.entries.clear()
      delete known.heard.gossip
      delete known.heard.legacy
      if (!this.#seeds.has(name)) known.isAlive = false
    }
  }

  #add(name: string): Known {
    const known: Known = { state: new PeerState(name), entries: new Map(), heard: {}, isAlive: true }
    this.#peers.set(name, known)
    return known
  }

  /** The peer, if its values are to be taken from that protocol. */
  #sourceOf(protocol: Protocol, name: string): Known | undefined {
    const known = this.#peers.get(name)
    return protocol === 'legacy' && known?.heard.gossip === true ? undefined : known
  }
}

/** Passes the membership events and updates of a node to `peers`, and emits the rounds. */
export const follow = (gossip: Gossip<Record<string, Json>>, peers: Peers, emit: Emit): Subscription => {
  const following = gossip.membership$.subscribe(({ kind, peer }) => {
    if (kind === 'restarted') peers.restarted(peer)
    if (kind === 'forgotten') peers.forget(peer)
    else if (kind === 'failed' || kind === 'left') peers.down('gossip', peer)
    else peers.up('gossip', peer)
  })
  const updates = gossip.updates$.subscribe((update) => {
    if (update.kind === 'set') peers.set('gossip', update.peer, update.key, update.value, update.expiresAt)
    else peers.remove('gossip', update.peer, update.key)
  })
  const rounds = gossip.rounds$.subscribe(({ contacts }) => {
    emit('gossip start')
    for (const { peer, address } of contacts) emit('gossip', peers.state(peer ?? formatAddress(address)))
  })
  following.add(updates)
  following.add(rounds)
  return following
}
