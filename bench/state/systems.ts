import { createCipheriv, createDecipheriv, randomFillSync } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { createInterface } from 'node:readline'
import { loadLibrary, type Variant } from '../lib/systems.js'
import { loadClient } from '../messages/broker-clients.js'
import { key, type Value } from './values.js'

const host = '127.0.0.1'

/** What a node needs in order to join the others. */
export interface Place {
  /** The ports of the nodes that have already joined. The array's length is this node's id. */
  readonly ports: readonly number[]
  readonly redisPort: number
  /** Which build of this library to use. */
  readonly variant: Variant
}

/** Called for each write received from another node. */
export type Seen = (value: Value, isNewKey: boolean) => void

/** A node in a system where every node keeps a copy of every other node's map. */
export interface Replicator {
  /** Joins the cluster, and resolves to the port that the node listens on. */
  readonly join: () => Promise<number>
  readonly set: (key: string, value: Value) => void
}

const grapevine = ({ ports, variant }: Place, seen: Seen): Replicator => {
  const seeds = ports.slice(0, 1).map((port) => `${host}:${port}`)
  const encryptionKeys = [key.toString('base64')]
  const gossip = loadLibrary(variant)({ cluster: 'state', name: `n${ports.length}`, seeds, encryptionKeys })
  gossip.updates$.subscribe(({ value, previous }) => seen(value as Value, previous === undefined))
  return {
    async join() {
      await gossip.start()
      await gossip.joined()
      return gossip.address.port
    },
    set: (key, value) => gossip.set(key, value),
  }
}

/** Creates a local mirror with one plain `Map` per node. */
const mirror = (self: number, seen: Seen) => {
  const maps: Map<string, Value>[] = []
  const mapOf = (id: number) => {
    maps[id] ??= new Map()
    return maps[id]
  }
  const apply = (id: number, key: string, value: Value): void => {
    const map = mapOf(id)
    const { size } = map
    map.set(key, value)
    if (id !== self) seen(value, map.size > size)
  }
  return { mapOf, apply }
}

/** The part of ioredis that the benchmark uses. */
interface Redis {
  hset(hash: string, key: string, text: string): unknown
  publish(channel: string, text: string): unknown
  subscribe(channel: string): Promise<unknown>
  on(event: 'message', listener: (channel: string, text: string) => void): void
  hscanStream(hash: string, options: { count: number }): AsyncIterable<string[]>
}

/**
 * Replicates through Redis, using one hash per node and a single channel. Each write is a pipelined HSET and PUBLISH.
 */
const redis = ({ ports: { length: id }, redisPort: port }: Place, seen: Seen): Replicator => {
  const Client = loadClient('ioredis') as new (options: object) => Redis
  const { apply } = mirror(id, seen)
  let commands: Redis
  return {
    async join() {
      commands = new Client({ host, port, enableAutoPipelining: true })
      const subscriber = new Client({ host, port })
      subscriber.on('message', (_, text) => {
        if (!text.startsWith(`[${id},`)) apply(...(JSON.parse(text) as Parameters<typeof apply>))
      })
      await subscriber.subscribe('changes')
      for (let peer = 0; peer < id; peer++) {
        for await (const flat of commands.hscanStream(`node:${peer}`, { count: 1000 })) {
          for (let i = 0; i < flat.length; i += 2) apply(peer, flat[i]!, JSON.parse(flat[i + 1]!) as Value)
        }
      }
      return port
    },
    set(key, value) {
      apply(id, key, value)
      const text = JSON.stringify(value)
      commands.hset(`node:${id}`, key, text)
      commands.publish('changes', `[${id},${JSON.stringify(key)},${text}]`)
    },
  }
}

/**
 * Encrypts a line with AES-256-GCM, as the library does. The nonce is random, because all nodes use the same key
 * directly, which makes a counter unsafe.
 */
const seal = (text: string): string => {
  const nonce = randomFillSync(Buffer.allocUnsafe(12))
  const cipher = createCipheriv('aes-256-gcm', key, nonce)
  return Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()]).toString('base64')
}

const unseal = (line: string): string => {
  const record = Buffer.from(line, 'base64')
  const decipher = createDecipheriv('aes-256-gcm', key, record.subarray(0, 12)).setAuthTag(record.subarray(-16))
  return Buffer.concat([decipher.update(record.subarray(12, -16)), decipher.final()]).toString()
}

/** The lower bound: batches each event loop turn's writes into encrypted JSON lines, with no validation or repair. */
const bare = ({ ports }: Place, seen: Seen): Replicator => {
  const id = ports.length
  const { mapOf, apply } = mirror(id, seen)
  const sockets: Socket[] = []
  const batch: [string, Value][] = []
  const send = (to: readonly Socket[], entries: typeof batch): void => {
    for (let i = 0; i < entries.length; i += 500) {
      const line = `${seal(JSON.stringify([id, entries.slice(i, i + 500)]))}\n`
      for (const socket of to) socket.write(line)
    }
  }
  /**
   * Starts syncing over a socket: each side sends its map, followed by an empty line. Resolves once the peer's map has
   * arrived.
   */
  const adopt = (socket: Socket) =>
    new Promise<void>((resolve) => {
      sockets.push(socket.setNoDelay())
      send([socket], [...mapOf(id)])
      socket.write('\n')
      const lines = createInterface({ input: socket }).on('error', () => undefined)
      lines.on('line', (line) => {
        if (line === '') return resolve()
        const [peer, entries] = JSON.parse(unseal(line)) as [number, typeof batch]
        for (const [key, value] of entries) apply(peer, key, value)
      })
    })
  return {
    async join() {
      const server = createServer((socket) => void adopt(socket)).listen(0, host)
      await once(server, 'listening')
      await Promise.all(ports.map((port) => adopt(connect(port, host))))
      return (server.address() as AddressInfo).port
    },
    set(key, value) {
      apply(id, key, value)
      if (batch.push([key, value]) === 1) setImmediate(() => send(sockets, batch.splice(0)))
    },
  }
}

export const systems = { 'grapevine-rx': grapevine, Redis: redis, 'bare sockets': bare }

export type System = keyof typeof systems
