// The options of `grapevine-rx`, `grapevine-rx/protocol` and `grapevine-rx/gossiper`.
import { inspect } from 'node:util'
import {
  type AllOptions,
  createGossip,
  type DelayLeaveOptions,
  type DrainOptions,
  type Gossip,
  type GossipEnvironment,
  type LeaveOptions,
  type Limits,
  nssocketTransport,
  type NssocketTransportOptions,
  type OwnerOptions,
  type TlsOption,
  type Tuning,
  type ValuesOptions,
} from 'grapevine-rx'
import { Gossiper, type GossiperOptions } from 'grapevine-rx/gossiper'
import { createNodeState, type NodeStateOptions } from 'grapevine-rx/protocol'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { asyncScheduler, defer, NEVER } from 'rxjs'
import type { NodeState } from '../../../../src/gossip/core/state/node-state.js'
import { completeNssocketOptions } from '../../../../src/gossip/network/transport/tcp/options.js'
import { internalsOf } from '../../../../src/gossip/node/internals.js'
import { processEnvironment } from '../../../../src/integrations/gossiper/environment.js'
import { collect, oneNode, secondsOf, twoNodes } from './support.js'
import { type Rows, sampled, table } from './table.js'

/** A value for each of a node's options that differs from the default. */
export const nodeSamples = {
  cluster: 'shop',
  name: 'ada',
  host: '10.0.0.1',
  port: 7820,
  advertise: '10.0.0.2:7821',
  seeds: '127.0.0.1:7830',
  bootstrap: { aloneAfterMs: 10 },
  roles: ['worker'],
  zone: 'east',
  schema: { load: t.number },
  encryptionKeys: [Buffer.alloc(32, 'test key').toString('base64')],
  admit: () => false,
  observer: true,
  pauseToleranceMs: 9000,
  limits: { maxPeers: 9 },
  tuning: { fanout: 9 },
}

const asJson = (value: object): unknown => JSON.parse(JSON.stringify(value))

/** Describes the configuration that a node runs with. It calls the functions in there, since they can't be compared. */
export const configOf = (gossip: Pick<Gossip, 'namespace'>): unknown => {
  const { admit, keys, ...config } = internalsOf(gossip).config
  const admits = admit?.({ name: 'bob', address: 'bob:7000', names: [] })
  return asJson({ ...config, admits, keys: keys && collect(keys()) })
}

/** The rows for a caller that passes a node's options on. */
export const nodeRows = <O extends Partial<AllOptions>>(required: Partial<O>, use: (options: O) => unknown) =>
  Object.fromEntries(
    Object.entries(nodeSamples).map(([name, value]) => {
      const row = (given: (value: unknown, others: object) => O) => {
        const { [name as keyof O]: _, ...others } = required
        return use(given(value, others))
      }
      return [name, row]
    }),
  ) as Rows<Pick<O, keyof typeof nodeSamples & keyof O>>

const nodeWith = (options: Partial<AllOptions>) => configOf(createGossip({ cluster: 'test', ...options }))

const stateWith = (options: NodeStateOptions): unknown => {
  const state = createNodeState(options, asyncScheduler, () => 0.5)
  const { own, settings, seeds } = state as unknown as NodeState
  return [own.name, own.address, asJson(settings), inspect(seeds, { depth: 2 }).includes('port: 7830')]
}

/** Returns the configuration that a `Gossiper` gives its node, unless it rejects the options. */
const gossiperWith = (options: GossiperOptions): unknown => {
  const created: unknown[] = []
  const createNode: typeof processEnvironment.createNode = (ofNode, transport) => {
    const gossip = processEnvironment.createNode(ofNode, transport)
    created.push(configOf(gossip))
    return gossip
  }
  const { seeds } = new Gossiper(options, { ...processEnvironment, createNode })
  return [created, seeds]
}

/** Returns whether a node calls one of its environment's functions. */
const isCalled = async <T>(result: T, environment: (call: () => T) => Partial<GossipEnvironment>): Promise<boolean> => {
  let calls = 0
  const count = (): T => {
    calls += 1
    return result
  }
  const gossip = createGossip({ cluster: 'test' }, environment(count))
  await gossip.start()
  gossip.set('load', 1)
  await gossip.stop()
  return calls > 0
}

/** Starts a ready worker in the east, and two other nodes that are starting and draining. All three have a `load`. */
export const mixedCluster = (): Gossip => {
  const cluster = new SimulatedCluster()
  const worker = cluster.start('worker', { options: { roles: ['worker'], zone: 'east' } })
  const draining = cluster.start('draining')
  const starting = cluster.prepare('starting')
  starting.delayReady('a migration', NEVER)
  cluster.run('starting')
  for (const node of [worker, draining, starting]) node.set('load', 1)
  void draining.drain()
  cluster.advanceBy(3000)
  return worker
}

export const filterSamples = { role: 'worker', zone: 'east', includeStarting: false, includeDraining: false }

const withEndlessWork = (finish: (gossip: Gossip) => Promise<void>): Promise<number> => {
  const { cluster, a } = twoNodes()
  a.delayLeave('a request', NEVER)
  return secondsOf(cluster, finish(a))
}

const afterFiveSeconds = (write: (gossip: Gossip) => unknown): unknown => {
  const { cluster, a } = twoNodes()
  write(a)
  cluster.advanceBy(5000)
  return a.get('lease')
}

const transportSamples = {
  connectTimeoutMs: 9,
  idleTimeoutMs: 9,
  inboundIdleTimeoutMs: 9,
  stallTimeoutMs: 9,
  lingerMs: 9,
  maxInboundConnections: 9,
  maxUnprovenConnections: 9,
  maxOutboundConnections: 9,
  maxQueuedBytes: 9,
}

const {
  name: _name,
  host: _host,
  schema: _schema,
  ...ofGossiper
} = nodeRows<GossiperOptions>({ port: 7000 }, gossiperWith) as Rows<AllOptions>
const required = { cluster: 'test', port: 7000 }
const ofState = nodeRows<NodeStateOptions>(required, stateWith)

export const nodeTables = [
  table<AllOptions>(
    'createGossip',
    ['AllOptions', 'GossipOptions'],
    nodeRows<AllOptions>({ cluster: 'test' }, (options) => configOf(createGossip(options))),
  ),
  table<NonNullable<AllOptions['bootstrap']>>('createGossip({ bootstrap })', [], {
    aloneAfterMs: (given) => {
      try {
        return nodeWith({ bootstrap: given(10) })
      } catch {
        return 'required'
      }
    },
  }),
  table<Limits>(
    'createGossip({ limits })',
    ['Limits'],
    sampled<Limits>(
      {
        maxMessageBytes: 99_999,
        maxEntryBytes: 999,
        maxKeyBytes: 9,
        maxDepth: 9,
        maxKeysPerPeer: 9,
        maxPeers: 9,
        maxStateBytes: 9999,
        maxDigestBytes: 999,
      },
      (limits) => nodeWith({ limits }),
    ),
  ),
  table<Tuning>(
    'createGossip({ tuning })',
    ['Tuning'],
    sampled<Tuning>(
      {
        roundIntervalMs: 999,
        heartbeatIntervalMs: 999,
        fanout: 9,
        rumorFanout: 9,
        rumorDelayMs: 9,
        maxBatchMs: 9,
        suspectPhi: 9,
        phiDistribution: 'exponential',
        failedGraceMs: 999,
        tombstoneGraceMs: 999,
      },
      (tuning) => nodeWith({ tuning }),
    ),
  ),
  table<Partial<GossipEnvironment>>("createGossip's environment", ['GossipEnvironment'], {
    transport: (given) =>
      isCalled(undefined, (call) => {
        const transport = nssocketTransport()
        return given({ ...transport, close: () => transport.close().then(call) })
      }),
    scheduler: (given) =>
      isCalled(0, (call) =>
        given({
          now: () => asyncScheduler.now() + call(),
          schedule: (work, delay = 0, state) => asyncScheduler.schedule(work as never, delay + call(), state),
        }),
      ),
    clock: (given) => isCalled({ monotonicMs: 0, wallMs: Date.now() }, given),
    random: (given) => isCalled(0.5, given),
    watch: (given) => isCalled(undefined, given),
  }),
  table<Partial<Omit<NssocketTransportOptions, 'random'>> & TlsOption>(
    'nssocketTransport',
    ['NssocketTransportOptions', 'TlsOption'],
    {
      ...sampled<Partial<typeof transportSamples>>(transportSamples, completeNssocketOptions),
      lookup: async (given) => {
        const transport = nssocketTransport(given(() => Promise.resolve(['127.0.0.9'])))
        return Promise.resolve(transport.resolve?.('localhost')).finally(transport.close)
      },
      tls: (given) => nssocketTransport(given(NEVER)).isProtected,
    },
  ),
  table<ValuesOptions>(
    'values$',
    ['ValuesOptions'],
    sampled<ValuesOptions>(filterSamples, (options) => collect(mixedCluster().values$('load', options))),
  ),
  table<OwnerOptions>('owners', ['OwnerOptions'], { role: (given) => oneNode().owners('key', given('worker')) }),
  table<{ ttlMs?: number }>('set and sink', ['Gossip.sink'], {
    ttlMs: (given) =>
      [
        (a: Gossip, expiry: object) => a.set('lease', 1, expiry),
        (a: Gossip, expiry: object) => a.sink('lease', expiry).next(1),
      ].map((write) => afterFiveSeconds((a) => write(a, withTtl(given(1000))))),
  }),
  table<DrainOptions>('drain', ['DrainOptions'], {
    timeoutMs: (given) => withEndlessWork((a) => a.drain(given(3000))),
  }),
  table<LeaveOptions>('leave', ['LeaveOptions'], {
    timeoutMs: (given) => withEndlessWork((a) => a.leave(given(3000))),
  }),
  table<DelayLeaveOptions>('delayLeave', ['DelayLeaveOptions', 'GossipLifecycle.delayLeave'], {
    isHandover: (given) => {
      const { cluster, a } = twoNodes()
      const statuses: string[] = []
      a.delayLeave('a request', NEVER)
      a.delayLeave(
        'the state',
        defer(() => [statuses.push(a.status)]),
        given(true),
      )
      void a.leave()
      cluster.advanceBy(1000)
      return statuses
    },
  }),
  table<NodeStateOptions>('createNodeState', ['NodeStateOptions'], {
    cluster: ofState.cluster,
    name: ofState.name,
    host: ofState.host,
    port: ofState.port,
    seeds: ofState.seeds,
    pauseToleranceMs: ofState.pauseToleranceMs,
    limits: ofState.limits,
    tuning: ofState.tuning,
  }),
  table<GossiperOptions>('new Gossiper', ['GossiperOptions'], {
    ...(ofGossiper as Rows<Omit<GossiperOptions, 'address' | 'legacy'>>),
    seeds: (given) => gossiperWith(given(['127.0.0.1:7830'], { port: 7000 })),
    address: (given) => gossiperWith(given('10.0.0.1', { port: 7000 })),
    legacy: (given) => gossiperWith(given(true, { port: 7000, admit: () => true })),
  }),
]

/** An expiry object must mention `ttlMs`, so that a misspelling can't make a lease permanent. */
const withTtl = (expiry: object): object => ('ttlMs' in expiry ? expiry : { ttlMs: undefined })
