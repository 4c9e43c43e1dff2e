// A child process for the benchmark in main.ts. `caller` sends requests, and `a` and `b` answer them. The parent calls
// the commands below.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { filter, firstValueFrom, lastValueFrom, Observable, take } from 'rxjs'
import { createGossip } from '../../src/gossip/index.js'
import { createMessages, type Messages } from '../../src/features/messages/index.js'
import { serve } from '../lib/commands.js'
import { allocatedBytes, cpuMs } from '../lib/usage.js'
import { loadClient } from './broker-clients.js'

const value = { sku: 'tea-4711', quantity: 3 }
const answerers = ['a', 'b'] as const
type Answerer = (typeof answerers)[number]

type Request = (peer: Answerer) => Promise<unknown>
/** Starts one system's peer. `ports` lists the ports of the processes that have already started. */
type Start = (name: string, ports: readonly number[], natsPort: number) => Promise<{ port: number; request: Request }>

let messages: Messages
let request: Request
let ticks = 0

/** Emits `count` values, 100 per event loop turn. */
const produce = async (count: number, emit: (value: unknown) => void): Promise<void> => {
  for (let i = 1; i <= count; i++) {
    emit(value)
    if (i % 100 === 0) await setImmediate()
  }
}

const ours: Start = async (name, ports) => {
  const seeds = ports.map((port) => `127.0.0.1:${port}`)
  const encryptionKeys = [Buffer.alloc(32, 'bench').toString('base64')]
  const gossip = createGossip({ cluster: 'bench', name, seeds, encryptionKeys })
  messages = createMessages(gossip)
  await gossip.start()
  messages.answer('echo', (value) => value)
  messages.of$('tick').subscribe(() => {
    ticks += 1
  })
  messages
    .of$<number>('send')
    .subscribe(({ peer, value: count }) => void produce(count, (one) => messages.send(peer, 'value', one)))
  messages.answerStream(
    'stream',
    (count: number) => new Observable((subscriber) => void produce(count, (one) => subscriber.next(one))),
  )
  await firstValueFrom(messages.peers$.pipe(filter(({ size }) => size === ports.length)), { defaultValue: undefined })
  return {
    port: gossip.address.port,
    request: (peer) => firstValueFrom(messages.request(peer, 'echo', value), { defaultValue: undefined }),
  }
}

/** The parts of the `nats` package that the benchmark uses. */
interface NatsMessage {
  json(): unknown
  respond(text: string): void
}
interface NatsConnection {
  subscribe(subject: string, options: { callback: (error: unknown, message: NatsMessage) => void }): void
  request(subject: string, text: string, options: { timeout: number }): Promise<NatsMessage>
  flush(): Promise<void>
}

const natsWith =
  (options: object): Start =>
  async (name, _, port) => {
    const client = loadClient('nats') as { connect(options: object): Promise<NatsConnection> }
    const nats = await client.connect({ servers: `127.0.0.1:${port}`, ...options })
    nats.subscribe(name, { callback: (_error, message) => message.respond(JSON.stringify(message.json())) })
    await nats.flush()
    return {
      port,
      request: async (peer) => (await nats.request(peer, JSON.stringify(value), { timeout: 10_000 })).json(),
    }
  }

type Numbered = [id: number, value: unknown]

/** Exchanges items over a socket, batched into one JSON line per tick. Returns a function that sends an item. */
const linesOver = (socket: Socket, take: (item: Numbered) => void): ((item: Numbered) => void) => {
  const batch: Numbered[] = []
  let rest = ''
  socket
    .setNoDelay()
    .setEncoding('utf8')
    .on('error', () => undefined)
  socket.on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop()!
    for (const line of lines) (JSON.parse(line) as Numbered[]).forEach(take)
  })
  return (item) => {
    if (batch.push(item) === 1) process.nextTick(() => socket.write(`${JSON.stringify(batch.splice(0))}\n`))
  }
}

/** The lower bound: plain sockets with no timeouts, limits, acknowledgments, binary data or membership. */
const bare: Start = async (_, ports) => {
  const server = createServer((socket) => {
    const send = linesOver(socket, (item) => send(item))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const pending = new Map<number, (answer: unknown) => void>()
  const settle = ([id, answer]: Numbered): void => {
    pending.get(id)!(answer)
    pending.delete(id)
  }
  const senders = ports.map((port) => linesOver(connect(port, '127.0.0.1'), settle))
  let lastId = 0
  const ask: Request = (peer) =>
    new Promise((resolve) => {
      pending.set(++lastId, resolve)
      senders[answerers.indexOf(peer)]!([lastId, value])
    })
  return { port: (server.address() as AddressInfo).port, request: ask }
}

const systems = { ours, nats: natsWith({}), tunedNats: natsWith({ noAsyncTraces: true }), bare }

const commands = {
  async start(system: System, ...parameters: Parameters<Start>) {
    const started = await systems[system](...parameters)
    request = started.request
    return started.port
  },

  async request(count: number, inFlight: number) {
    let left = count
    const askInTurn = async (): Promise<void> => {
      while (left > 0) await request(answerers[left-- % 2]!)
    }
    await Promise.all(Array.from({ length: inFlight }, askInTurn))
  },

  /** Receives values from `a`. */
  async receive(count: number, by: 'send' | 'stream') {
    if (by === 'send') messages.send('a', 'send', count)
    const values$ = by === 'send' ? messages.of$('value') : messages.stream('a', 'stream', count)
    await lastValueFrom(values$.pipe(take(count)), { defaultValue: undefined })
  },

  async broadcastTicks(count: number, intervalMs: number) {
    for (let i = 0; i < count; i++) messages.broadcast('tick', await setTimeout(intervalMs, i))
  },

  /** Waits up to 10 s for `count` ticks, and returns how many are still missing. */
  async missingTicks(count: number) {
    for (let i = 0; i < 100 && ticks < count; i++) await setTimeout(100)
    return count - ticks
  },

  cpuMs,
  allocatedBytes,
}

export type System = keyof typeof systems
export type Commands = typeof commands

serve(commands)
