import { type EventEmitter, once } from 'node:events'
import { createRequire } from 'node:module'
import { type AddressInfo, createServer } from 'node:net'
import { resolve } from 'node:path'
import type * as Library from '../../src/gossip/index.js'

/** Which build of this library to use, and optionally its TLS credentials. */
export interface Variant {
  /** The path to a built checkout. Defaults to this one. */
  readonly checkout?: string
  readonly tls?: Library.TlsCredentials
}

/** Loads the built package, and returns a function that creates nodes. */
export const loadLibrary = ({ checkout = '.', tls }: Variant) => {
  const library = createRequire(resolve(checkout, 'package.json'))('grapevine-rx') as typeof Library
  return (options: Library.GossipOptions): Library.Gossip =>
    library.createGossip(options, { transport: library.nssocketTransport(tls && { tls }) })
}

/** A running node from this library, grapevine 1.0.6 or Serf. */
export interface BenchNode {
  /** The node's address as `host:port`, or the agent's name for Serf. */
  readonly name: string
  readonly set: (key: string, value: number) => void
  /** Closes the node's sockets without announcing that it's leaving. */
  readonly kill: () => void
  /** Leaves the cluster gracefully and stops. */
  readonly leave: () => void
}

/** An event that a node reports about a peer. */
export interface NodeEvent {
  readonly kind: 'joined' | 'updated' | 'failed' | 'left'
  readonly peer: string
  readonly value?: unknown
}

/** Starts a node with default options on loopback. */
export type StartNode = (seeds: readonly string[], report: (event: NodeEvent) => void) => Promise<BenchNode>

export const grapevineRx = (variant: Variant, cluster = 'bench'): StartNode => {
  const create = loadLibrary(variant)
  return (seeds, report) => startReporting(create({ cluster, seeds }), report)
}

/** Starts an existing node, and passes its events to `report`. */
export const startReporting = async (
  gossip: Library.Gossip,
  report: (event: NodeEvent) => void,
): Promise<BenchNode> => {
  gossip.membership$.subscribe(({ kind, peer }) => {
    if (kind === 'joined' || kind === 'failed' || kind === 'left') report({ kind, peer })
  })
  gossip.updates$.subscribe(({ peer, value }) => report({ kind: 'updated', peer, value }))
  await gossip.start()
  return {
    name: gossip.name,
    set: (key, value) => gossip.set(key, value),
    kill: () => void gossip.stop(),
    leave: () => void gossip.leave(),
  }
}

/** The part of grapevine 1.0.6 that the benchmark uses. */
interface Gossiper extends EventEmitter {
  readonly peer_name: string
  start(callback: () => void): void
  stop(callback: () => void): void
  setLocalState(key: string, value: unknown): void
  allPeers(): string[]
}

interface GrapevineModule {
  readonly Gossiper: new (options: { port: number; seeds: readonly string[] }) => Gossiper
}

export const grapevine1 = (): StartNode => {
  const { Gossiper } = createRequire(import.meta.url)('grapevine') as GrapevineModule
  return async (seeds, report) => {
    const gossiper = new Gossiper({ port: await freePort(), seeds })
    for (const peer of gossiper.allPeers()) report({ kind: 'joined', peer })
    gossiper.on('new_peer', ({ name }: { name: string }) => report({ kind: 'joined', peer: name }))
    gossiper.on('update', (peer: string, _key, value: unknown) => report({ kind: 'updated', peer, value }))
    gossiper.on('peer_failed', (peer: string) => report({ kind: 'failed', peer }))
    await new Promise<void>((started) => gossiper.start(started))
    return {
      name: gossiper.peer_name,
      set: (key, value) => gossiper.setLocalState(key, value),
      kill: () => gossiper.stop(() => undefined),
      leave: () => gossiper.stop(() => undefined), // it has no graceful leave
    }
  }
}

/** Finds a free port, because grapevine 1.0.6 can't listen on port 0. */
const freePort = async (): Promise<number> => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  return port
}
