// The behaviors expected of a NestJS transport. Jest can't load NestJS 12, so `main.ts` runs each `observe` function
// in a child process, and Jest compares the result with `expected`.
import type { ClientProxy } from '@nestjs/microservices'
import { filter, firstValueFrom, lastValueFrom, type Observable, take } from 'rxjs'

export const transports = ['TCP', 'NATS', 'gossip'] as const
export type TransportName = (typeof transports)[number]

/** A running application that serves the handlers in `handlers.ts`. */
export interface Service {
  readonly status: Observable<string>
  readonly on: (event: string, callback: () => void) => unknown
  readonly close: () => Promise<void>
}

/** A running service, a connected client, and helpers to start more. They're all closed after `observe` finishes. */
export interface Setup {
  readonly service: Service
  readonly client: ClientProxy
  /** The values recorded by all services' handlers. `logged` holds every warning and error that was logged. */
  readonly noted: readonly unknown[]
  readonly logged: readonly string[]
  /** Starts another service, and resolves once `client` can reach it. With TCP, `client` stays on the first service. */
  readonly startService: (options: { readonly queue?: string; readonly isWorker?: boolean }) => Promise<Service>
  /** Creates an unconnected client for the most recently started service. */
  readonly newClient: () => Promise<ClientProxy>
  /** Collects a stream's values, followed by its error if it fails. */
  readonly outcomeOf: (stream$: Observable<unknown>) => Promise<unknown[]>
  readonly until: (holds: () => boolean) => Promise<void>
}

interface Behaviour {
  readonly observe: (setup: Setup) => Promise<unknown>
  readonly expected: unknown
  /**
   * Overrides `expected` for individual transports. `null` means that the transport lacks the feature. Our transport
   * is described in docs/reference/nestjs.md#microservices.
   */
  readonly except?: Partial<Record<TransportName, unknown>>
}

const sending =
  (pattern: unknown, data: unknown = {}): Behaviour['observe'] =>
  ({ client, outcomeOf }) =>
    outcomeOf(client.send(pattern, data))

/** Builds an `observe` function that emits an event and waits for the handlers to record `count` values. */
const emitting =
  (pattern: unknown, data: unknown, count = 1): Behaviour['observe'] =>
  async ({ client, noted, until }) => {
    client.emit(pattern, data)
    await until(() => noted.length >= count)
    return noted
  }

class Order {
  readonly placedAt = new Date(0)
  readonly note = undefined
  readonly sizes = [NaN, undefined]
  readonly tags = new Set(['gift'])
  readonly label = Buffer.of(7)
}

const orderInJson = {
  placedAt: '1970-01-01T00:00:00.000Z',
  sizes: [null, null],
  tags: {},
  label: { type: 'Buffer', data: [7] },
}
const internalError = { error: { status: 'error', message: 'Internal server error' } }
const noHandler = { error: { name: 'RequestError', code: 'NO_HANDLER' } }
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i)

export const behaviours: Readonly<Record<string, Behaviour>> = {
  'matches an object pattern regardless of key order': {
    observe: sending({ version: 1, cmd: 'sum' }, [1, 2, 3]),
    expected: [6],
  },
  'delivers falsy responses to the caller': {
    observe: sending('each', [0, '', false, null]),
    expected: [0, '', false, null],
  },
  'completes without a value if the handler returns nothing': { observe: sending('nothing'), expected: [] },
  'runs pipes': { observe: sending('number', '7'), expected: [7] },
  'runs interceptors': { observe: sending('guarded', 'admin'), expected: [{ wrapped: 'welcome' }] },
  'runs guards': {
    observe: sending('guarded', 'guest'),
    expected: [{ error: { status: 'error', message: 'Forbidden resource' } }],
  },
  'serializes a payload as JSON': { observe: emitting('note', new Order()), expected: [orderInJson] },
  'serializes a response as JSON': {
    observe: sending('receipt'),
    expected: [{ paidAt: '1970-01-01T00:00:00.000Z' }],
  },
  "fails a call whose payload can't be serialized": {
    observe: sending('each', [1n]),
    expected: [{ error: { name: 'TypeError' } }],
  },
  "fails a call whose response can't be serialized": { observe: sending('bigint'), expected: [internalError] },
  "delivers a stream's earlier values, then the RpcException's error object": {
    observe: sending('partial', { code: 'SOLD_OUT', since: new Date(0), text: 'x'.repeat(20_000) }),
    expected: [1, 2, { error: { code: 'SOLD_OUT', since: orderInJson.placedAt, text: 'x'.repeat(20_000) } }],
  },
  "delivers an RpcException's message to the caller": {
    observe: sending('partial', 'sold out'),
    expected: [1, 2, { error: { status: 'error', message: 'sold out' } }],
  },
  "hides the details of errors that aren't RpcExceptions": { observe: sending('bug'), expected: [internalError] },
  'still responds if an exception filter throws': { observe: sending('broken-filter'), expected: [internalError] },
  'streams 20,000 500-byte rows in order': {
    observe: async ({ client, outcomeOf }) => {
      const rows = (await outcomeOf(client.send('rows', 20_000))) as { id: number }[]
      return { count: rows.length, isInOrder: rows.every(({ id }, i) => id === i) }
    },
    expected: { count: 20_000, isInOrder: true },
  },
  'fails a call that has no handler, and lets an @EventPattern handle a call': {
    observe: (setup) => Promise.all([sending('unknown')(setup), sending('note')(setup)]),
    expected: [[{ error: 'There is no matching message handler defined in the remote service.' }], []],
    except: { NATS: [[{ error: { name: 'Error' } }], []], gossip: [[noHandler], [noHandler]] },
  },
  'fails pending calls when the client closes, and reconnects for the next call': {
    observe: async ({ client, noted, outcomeOf, until }) => {
      const open = outcomeOf(client.send('never', {}))
      await until(() => noted.length > 0)
      await client.close()
      return [await open, await outcomeOf(client.send('each', [1]))]
    },
    expected: [[{ error: { name: 'Error' } }], [1]],
  },
  "cancels a handler's Observable when the caller disconnects, but lets an async handler's interceptor complete": {
    observe: async ({ client, noted, outcomeOf, until }) => {
      for (const pattern of ['transfer', 'statements']) void outcomeOf(client.send(pattern, {}))
      await until(() => noted.length === 2)
      await client.close()
      await until(() => noted.length === 4)
      return noted
    },
    expected: ['called', 'called', 'cancelled', 'commit'],
    except: { NATS: null },
  },
  'delivers an event to every matching @EventPattern, even if one throws': {
    observe: async (setup) => [...((await emitting('ordered', 'tea', 2)(setup)) as string[])].sort(),
    expected: ['failing: tea', 'intercepted: tea'],
  },
  'delivers an event to a @MessagePattern handler': { observe: emitting('mail', 'ada'), expected: ['mail: ada'] },
  'logs an event that has no handler': {
    observe: async (setup) => {
      setup.client.emit('unknown', {})
      await emitting('note', 'after')(setup)
      return setup.logged.filter((line) => /no matching event handler.*pattern: unknown/.test(line)).length
    },
    expected: 1,
    except: { NATS: 0 },
  },
  'delivers events in order once connect() has resolved': {
    observe: async ({ newClient, noted, until }) => {
      const client = await newClient()
      await client.connect()
      for (const i of numbers(100)) client.emit('note', i)
      await until(() => noted.length >= 100)
      return noted
    },
    expected: numbers(100),
  },
  'handles calls after startAllMicroservices(), without listen() or init()': {
    observe: async ({ service, startService, newClient, outcomeOf }) => {
      await service.close()
      await startService({ isWorker: true })
      return outcomeOf((await newClient()).send('each', [1]))
    },
    expected: [1],
  },
  'passes metadata along with calls and events': {
    observe: async (setup) => {
      const { client, noted, outcomeOf } = setup
      await outcomeOf(client.send('metadata', {}))
      client.setOnDispatchHook((packet) => {
        packet.metadata = { tenant: 'acme' }
      })
      await outcomeOf(client.send('metadata', {}))
      await emitting('metadata', {}, 3)(setup)
      return noted
    },
    expected: ['none', { tenant: 'acme' }, { tenant: 'acme' }],
  },
  'exposes status and on() on both the server and the client': {
    observe: async ({ service, client, outcomeOf }) => {
      service.on('error', () => undefined)
      client.on('error' as never, (() => undefined) as never)
      return [await firstValueFrom(service.status), ...(await outcomeOf(client.status.pipe(take(1))))]
    },
    expected: ['connected', 'connected'],
  },
  "matches events against wildcards, and passes the sender's pattern to the handler": {
    observe: async (setup) => {
      for (const pattern of ['user.1.created', 'user.1.2.created', 'audit', 'audit.login.failed']) {
        await lastValueFrom(setup.client.emit(pattern, {}), { defaultValue: undefined })
      }
      return emitting('note', 'end', 3)(setup)
    },
    expected: ['user.*.created: user.1.created', 'audit.>: audit.login.failed', 'end'],
    except: { TCP: null },
  },
  'matches calls against wildcards, but prefers an exact pattern': {
    observe: ({ client, outcomeOf }) =>
      Promise.all(['time.eu', 'time.utc'].map((zone) => outcomeOf(client.send(zone, {})))),
    expected: [['any zone'], ['UTC']],
    except: { TCP: null },
  },
  'delivers an event to one replica per queue, and to every replica that has no queue': {
    observe: async ({ client, noted, startService, until }) => {
      const queues = ['billing', 'billing', 'billing', 'mail', 'mail']
      const replicas = await Promise.all([{}, ...queues.map((queue) => ({ queue }))].map(startService))
      for (const i of numbers(60)) client.emit('work', i)
      await until(() => noted.length >= 4 * 60)
      await Promise.all(replicas.map((replica) => replica.close()))
      const all = noted as { queue: string; replica: number }[]
      return ['none', 'billing', 'mail'].map((queue) => {
        const events = all.filter((event) => event.queue === queue)
        return { queue, events: events.length, replicas: new Set(events.map(({ replica }) => replica)).size }
      })
    },
    expected: [
      { queue: 'none', events: 120, replicas: 2 },
      { queue: 'billing', events: 60, replicas: 3 },
      { queue: 'mail', events: 60, replicas: 2 },
    ],
    except: { TCP: null },
  },
  "logs once that a queue's last replica has stopped, although another handler still gets the events": {
    observe: async ({ client, logged, noted, startService, until }) => {
      const replica = await startService({ queue: 'billing' })
      await replica.close()
      // Our client needs a moment to hear about it. NATS's client doesn't track services.
      const { peers$ } = client.unwrap<{ readonly peers$?: Observable<ReadonlySet<string>> }>()
      if (peers$ !== undefined) await firstValueFrom(peers$.pipe(filter(({ size }) => size === 1)))
      for (const i of numbers(10)) client.emit('work', i)
      await until(() => noted.length >= 10 && (peers$ === undefined || logged.length > 0))
      return logged.filter((line) => line.includes('queue "billing" has no replica')).length
    },
    expected: 1,
    except: { TCP: null, NATS: 0 },
  },
  'lets a handler specify its own queue': {
    observe: async ({ client, noted, startService, until }) => {
      const replica = await startService({})
      for (const i of numbers(20)) client.emit('report', i)
      await until(() => noted.length >= 20)
      await replica.close()
      return (noted as number[]).toSorted((a, b) => a - b)
    },
    expected: numbers(20),
    except: { TCP: null },
  },
}
