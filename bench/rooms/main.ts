// What one small change of a large entity costs, with and without subscribers.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Socket } from 'node:net'
import pg from 'pg'
import { filter, Subject, take } from 'rxjs'
import { createEntities } from '../../src/features/entities/index.js'
import { createGossip, type Gossip } from '../../src/gossip/index.js'
import { postgresStore } from '../../src/features/storage/index.js'
import { PostgresServer } from '../../test/support/postgres-server.js'
import { killProcesses } from '../../test/support/processes.js'
import { digits, kilobytes, markdown, median, paragraphs, progress, ratio, type Run, sum } from '../lib/report.js'
import { cpuMs } from '../lib/usage.js'
import { loadClient } from '../messages/broker-clients.js'
import { startBroker } from '../messages/brokers.js'

/** A chat room that keeps its last lines, of 100 bytes each. */
interface Room {
  readonly count: number
  readonly lines: readonly ReturnType<typeof lineOf>[]
}

/** A way to keep rooms on three processes. Here all three share one, so that its CPU time is their sum. */
interface System {
  /** Creates a room and its subscribers. Resolves with the function that adds a line. */
  open(id: string, room: Room, subscribers: number, see: (room: Room) => void): Promise<(n: number) => Promise<unknown>>
  cpuMs(): number
  sentBytes(): number
  close(): Promise<unknown>
}

interface RedisClient {
  readonly stream: { readonly bytesRead: number; readonly bytesWritten: number }
  get(key: string): Promise<string>
  set(key: string, text: string): Promise<unknown>
  publish(channel: string, text: string): Promise<unknown>
  subscribe(channel: string): Promise<unknown>
  on(event: 'message', listener: (channel: string, text: string) => void): void
  quit(): Promise<unknown>
}

const host = '127.0.0.1'
const cases = [
  { bytes: 100, subscribers: 0 },
  { bytes: 10_000, subscribers: 30 },
  { bytes: 100_000, subscribers: 0 },
  { bytes: 100_000, subscribers: 30 },
  { bytes: 500_000, subscribers: 0 },
]

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)
const lineOf = (n: number) => ({
  id: n,
  user: `user-${n % 97}`,
  text: `${(n * 2654435761).toString(36)} `.repeat(9).slice(0, 60),
})
const say = ({ count, lines }: Room, n: number): Room => ({ count: count + 1, lines: [...lines.slice(1), lineOf(n)] })

export const run: Run = async ({ runs, quick }) => {
  const rounds = quick ? 1 : 2 * runs - 1
  const systems = [await startEntities(), await startRedis()]
  const rows: string[][] = []
  for (const [i, { bytes, subscribers }] of cases.entries()) {
    const room = { count: 0, lines: range(bytes / 100).map(lineOf) }
    const meters = await Promise.all(systems.map((system) => meterOf(system, `room-${i}`, room, subscribers)))
    const samples = systems.map((): Cost[] => [])
    // The systems take turns. The first round only warms up.
    for (let round = 0; round <= rounds; round++)
      for (const [k, measure] of meters.entries())
        samples[k]!.push(await measure(quick ? 2 : Math.min(500, 2e6 / bytes)))
    const [ours, redis] = samples.map((costs) => medianOf(costs.slice(1))) as [Cost, Cost]
    const title = `${kilobytes(bytes)}, ${subscribers} subscribers`
    const cpu = [`${digits(ours.cpuMs)} ms (${ratio(ours.cpuMs / redis.cpuMs)})`, `${digits(redis.cpuMs)} ms`]
    rows.push([title, ...cpu, kilobytes(ours.bytes), kilobytes(redis.bytes)])
    progress(rows.at(-1)!.join(', '))
  }
  await Promise.all(systems.map((system) => system.close()))
  await killProcesses()
  return paragraphs(
    'One command changes 100 bytes of a chat room on three nodes with `encryptionKeys` and PostgreSQL. With Redis, the application does `GET`, ' +
      `\`SET\` and \`PUBLISH\` of one JSON text, which is neither atomic nor durable. Each figure is the median of ${rounds} rounds.`,
    markdown(['state', 'CPU: entities', 'CPU: Redis', 'bytes: entities', 'bytes: Redis'], rows),
  )
}

/** For one command, of all processes. */
interface Cost {
  readonly cpuMs: number
  readonly bytes: number
}

const medianOf = (costs: readonly Cost[]): Cost => ({
  cpuMs: median(costs.map((cost) => cost.cpuMs)),
  bytes: median(costs.map((cost) => cost.bytes)),
})

/** Resolves with a function that sends some commands, each after all subscribers have seen the one before. */
const meterOf = async (system: System, id: string, room: Room, subscribers: number) => {
  const seen = new Subject<Room>()
  const send = await system.open(id, room, subscribers, (state) => seen.next(state))
  let count = 0
  return async (commands: number): Promise<Cost> => {
    const before = { cpuMs: system.cpuMs(), bytes: system.sentBytes() }
    for (let i = 0; i < commands; i++) {
      count += 1
      const isCurrent = (state: Room): boolean => state.count === count
      await Promise.all([seen.pipe(filter(isCurrent), take(subscribers)).forEach(() => undefined), send(1e6 + count)])
    }
    return { cpuMs: (system.cpuMs() - before.cpuMs) / commands, bytes: (system.sentBytes() - before.bytes) / commands }
  }
}

/** A connection of `pg`, with the process of PostgreSQL that serves it. */
interface PostgresClient {
  readonly processID: number
  readonly connection: { readonly stream: Socket }
}

const cpuMsOf = ({ processID }: PostgresClient): number =>
  parseInt(readFileSync(`/proc/${processID}/schedstat`, 'utf8')) / 1e6
const bytesOf = ({ connection: { stream } }: PostgresClient): number => stream.bytesRead + stream.bytesWritten

const startEntities = async (): Promise<System> => {
  const postgres = new PostgresServer()
  await postgres.start()
  const pool = new pg.Pool({ connectionString: postgres.connectionString, idleTimeoutMillis: 0 })
  const clients = new Set<PostgresClient>()
  pool.on('connect', (client) => clients.add(client as unknown as PostgresClient))
  pool.on('remove', (client) => clients.delete(client as unknown as PostgresClient))
  const store = postgresStore(pool)
  const encryptionKeys = [randomBytes(32).toString('base64')]
  const nodes: Gossip[] = []
  for (let i = 0; i < 3; i++) {
    const seeds = nodes.map(({ address }) => `${host}:${address.port}`)
    nodes.push(createGossip({ cluster: 'bench', host, port: 0, seeds, encryptionKeys }))
    await nodes[i]!.start()
  }
  const commands = {
    fill: (_: Room, room: Room) => ({ state: room }),
    say: (room: Room, n: number) => ({ state: say(room, n) }),
  }
  const rooms = nodes.map((node) => createEntities(node, 'room', { store, initial: { count: 0, lines: [] }, commands }))
  await Promise.all(rooms.map((entities) => entities.ready()))
  return {
    open: async (id, room, subscribers, see) => {
      await rooms[0]!.dispatch(id, 'fill', room)
      for (const i of range(subscribers)) rooms[i % 3]!.state$(id).subscribe((room) => room && see(room))
      return (n) => rooms[n % 3]!.dispatch(id, 'say', n)
    },
    cpuMs: () => cpuMs() + sum([...clients].map(cpuMsOf)),
    sentBytes: () => sum(nodes.map(({ traffic }) => traffic.sent.bytes)) + sum([...clients].map(bytesOf)),
    close: async () => {
      await Promise.all(nodes.map((node) => node.stop()))
      await pool.end()
      await postgres.remove()
    },
  }
}

const startRedis = async (): Promise<System> => {
  const server = await startBroker('redis-server')
  const Redis = loadClient('ioredis') as new (port: number, host: string) => RedisClient
  const client = new Redis(server.port, host)
  const readers = range(3).map(() => new Redis(server.port, host))
  const clients = [client, ...readers]
  return {
    open: async (id, room, subscribers, see) => {
      await client.set(id, JSON.stringify(room))
      const show = (channel: string, text: string): void => {
        if (channel !== id) return
        const state = JSON.parse(text) as Room
        for (let i = 0; i < subscribers / readers.length; i++) see(state)
      }
      for (const reader of subscribers > 0 ? readers : []) {
        reader.on('message', show)
        await reader.subscribe(id)
      }
      return async (n) => {
        const text = JSON.stringify(say(JSON.parse(await client.get(id)) as Room, n))
        return Promise.all([client.set(id, text), subscribers > 0 && client.publish(id, text)])
      }
    },
    cpuMs: () => cpuMs() + server.cpuMs(),
    sentBytes: () => sum(clients.map(({ stream }) => stream.bytesRead + stream.bytesWritten)),
    close: () => Promise.all(clients.map((one) => one.quit())),
  }
}
