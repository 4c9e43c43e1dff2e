// The callbacks of a node, its environment, its feeds and its shutdown.
import {
  type AnyValues,
  clusterFeed,
  type ClusterFeedOptions,
  createGossip,
  type Gossip,
  nssocketTransport,
  record,
  type Schema,
  type ShutdownOptions,
  shutDownOnSignal,
} from 'grapevine-rx'
import { createPresence } from 'grapevine-rx/presence'
import { createNodeState, gossipRounds, type Request } from 'grapevine-rx/protocol'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import * as t from 'io-ts'
import { firstValueFrom, from, NEVER } from 'rxjs'
import { until } from '../../../support/polling.js'
import { VirtualCluster } from '../../../support/virtual-cluster.js'
import { attempt, containing, fail, notSynchronous, type Rows } from './row.js'

export const problemsOf = (gossip: Pick<Gossip, 'diagnostics$'>): string[] => {
  const messages: string[] = []
  gossip.diagnostics$.subscribe(({ message }) => messages.push(message))
  return messages
}

/** Serves a feed from a node that knows a secret. Returns whether the client learns it, and any problems. */
const serveFeed = async (optionsFor: (gossip: Gossip) => ClusterFeedOptions<AnyValues>) => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('gateway')
  const problems = problemsOf(gossip)
  const sent: string[] = []
  clusterFeed(gossip, optionsFor(gossip)).subscribe({
    next: (message) => sent.push(JSON.stringify(message)),
    error: (error: unknown) => problems.push(String(error)),
  })
  await cluster.advanceByAsync(2000)
  return { isVisible: sent.join().includes('secret'), problems }
}

const servePresence = (allow: () => boolean, select: 'all' | (() => unknown) = 'all') =>
  serveFeed((gossip) => {
    const presence = createPresence(gossip)
    presence.track('lobby', 'secret', {})
    return { presence: { from: presence, url: '/feed?topic=lobby', allow, select } }
  })

const setWith = (validator: Schema[string]) =>
  attempt(() => new SimulatedCluster().start('a', { options: { schema: { load: validator } } }).set('load', 1))

/** Shuts a node down, and returns what it reported or printed. Processes ignore SIGURG by default. */
const shutDownWith = async (options: ShutdownOptions): Promise<string[]> => {
  const cluster = new SimulatedCluster()
  const gossip = cluster.start('a')
  const problems = problemsOf(gossip)
  const { exitCode } = process
  const printed = jest.spyOn(console, 'error').mockImplementation((line: string) => problems.push(line))
  shutDownOnSignal(gossip, { ...options, exit: false, delayMs: 0, signals: ['SIGURG'] })
  const running = cluster.autoAdvance()
  process.emit('SIGURG')
  await until(() => process.listenerCount('SIGURG') === 0)
  running.unsubscribe()
  printed.mockRestore()
  process.exitCode = exitCode
  process.removeAllListeners('uncaughtExceptionMonitor')
  return problems
}

export const nodeRows: Rows = {
  'AllOptions.admit': {
    treatment: 'fails closed',
    outcome: { peers: 0, problem: notSynchronous('"admit"') },
    observe: async (later) => {
      const cluster = new SimulatedCluster()
      const gossip = cluster.start('a', { options: { admit: () => later(() => true) } })
      const problems = problemsOf(gossip)
      cluster.start('b')
      await cluster.advanceByAsync(2000)
      return { peers: gossip.peers.size, problem: problems[0] }
    },
  },
  'AllOptions.seeds': {
    treatment: 'awaited',
    outcome: ['a'],
    observe: async (later) => {
      const cluster = new VirtualCluster()
      await cluster.start('a')
      const gossip = await cluster.start('b', { seeds: () => later(() => ['a:9000']) })
      await cluster.until(gossip.joined())
      return [...gossip.peers.keys()]
    },
  },
  'StandardSchema.~standard.validate': {
    treatment: 'refused',
    outcome: notSynchronous('the schema'),
    observe: (later) =>
      setWith({ '~standard': { version: 1, vendor: 'test', validate: (value) => later(() => ({ value })) } }),
  },
  'RecordOptions.redact': {
    treatment: 'fails closed',
    outcome: { lines: [], end: notSynchronous('"redact"') },
    observe: async (later) => {
      const gossip = new SimulatedCluster().start('a')
      gossip.set('password', 'secret')
      const lines: string[] = []
      const lines$ = record(gossip, { keys: 'all', redact: () => later(() => 'hidden') })
      const end = attempt(() => lines$.forEach((line) => lines.push(line)))
      await gossip.stop()
      return { lines, end: await end }
    },
  },

  'PresenceFeedOptions.allow': [
    {
      treatment: 'awaited',
      outcome: [true, false],
      observe: async (later) => [
        (await servePresence(() => later(() => true))).isVisible,
        (await servePresence(() => later(() => 'truthy'))).isVisible,
      ],
    },
    {
      treatment: 'fails closed',
      only: ['a promise', 'an Observable', 'a promise of an Observable'],
      outcome: { isVisible: false, problems: ['Error: boom'] },
      observe: (later) => servePresence(() => later(fail)),
    },
  ],
  'PresenceFeedOptions.select': {
    treatment: 'fails closed',
    outcome: { isVisible: false, problems: [notSynchronous('"select"')] },
    observe: (later) =>
      servePresence(
        () => true,
        () => later(() => ({})),
      ),
  },
  'MapFeedOptions.keys': {
    treatment: 'fails closed',
    outcome: { isVisible: false, problems: [notSynchronous('"keys"')] },
    observe: (later) =>
      serveFeed((gossip) => {
        const flags = createSharedMap(gossip, 'flags')
        flags.set('secret', 1)
        return { maps: { flags: { from: flags, keys: () => later(() => true) } } }
      }),
  },

  'ShutdownOptions.cleanup': {
    treatment: 'awaited',
    outcome: [containing('the cleanup failed during shutdown: Error: boom')],
    observe: (later) => shutDownWith({ cleanup: () => later(fail) }),
  },
  'ShutdownOptions.closeServer': {
    treatment: 'awaited',
    outcome: [containing('"HTTP requests" failed: Error: boom')],
    observe: (later) => shutDownWith({ closeServer: () => later(fail) }),
  },

  'GossipEnvironment.clock': {
    treatment: 'refused',
    outcome: notSynchronous('"clock"'),
    observe: (later) => {
      const clock = () => later(() => ({ monotonicMs: 0, wallMs: 0 }))
      return attempt(() => new VirtualCluster().make('a', {}, { clock }).start())
    },
  },
  'GossipEnvironment.random': {
    treatment: 'refused',
    outcome: notSynchronous('"random"'),
    observe: (later) => attempt(() => new VirtualCluster().make('a', {}, { random: () => later(() => 0.5) }).start()),
  },
  'NssocketTransportOptions.lookup': {
    treatment: 'awaited',
    outcome: ['10.0.0.1'],
    observe: (later) =>
      firstValueFrom(from(nssocketTransport({ lookup: () => later(() => ['10.0.0.1']) }).resolve!('orders'))),
  },
  'Transport.listen': {
    treatment: 'awaited',
    only: ['a promise', 'an Observable'],
    outcome: containing('boom'),
    observe: (later) => {
      const transport = { ...nssocketTransport(), listen: () => later(fail) }
      return attempt(() => createGossip({ cluster: 'test' }, { transport }).start())
    },
  },
  'Transport.resolve': {
    treatment: 'awaited',
    only: ['a promise', 'an Observable'],
    outcome: ['10.0.0.1'],
    observe: async (later) => {
      const cluster = new VirtualCluster()
      await cluster.start('10.0.0.1')
      const transport = Object.assign(cluster.network.transport(), { resolve: () => later(() => ['10.0.0.1']) })
      const gossip = cluster.make('10.0.0.2', { seeds: ['orders:9000'] }, { transport })
      await cluster.until(gossip.start().then(() => gossip.joined()))
      return [...gossip.peers.keys()]
    },
  },
  'Transport.close': {
    treatment: 'awaited',
    outcome: ['closed'],
    observe: async (later) => {
      const cluster = new VirtualCluster()
      const steps: string[] = []
      const transport = Object.assign(cluster.network.transport(), { close: () => later(() => steps.push('closed')) })
      const gossip = cluster.make('a', {}, { transport })
      await cluster.until(gossip.start())
      await gossip.stop()
      return steps
    },
  },
  'gossipRounds(exchange)': {
    treatment: 'awaited',
    only: ['a promise', 'an Observable'],
    outcome: 'unreachable',
    observe: async (later) => {
      const cluster = new SimulatedCluster()
      const state = createNodeState({ cluster: 'test', port: 7820, seeds: ['127.0.0.1:7821'] }, cluster.scheduler)
      const exchange = (request: Request) => later(() => ({ kind: 'unreachable', request }))
      const outcomes$ = gossipRounds({ prompts$: NEVER, initiators$: NEVER }, exchange, state, cluster.scheduler)
      return (await cluster.settle(outcomes$)).kind
    },
  },
}

/** Results whose types come from other packages, so the report doesn't show them as callbacks. */
export const unlistedNodeRows: Rows = {
  "an io-ts codec's decode": {
    treatment: 'refused',
    outcome: notSynchronous('the schema'),
    observe: (later) => setWith(new t.Type('load', t.number.is, (json) => later(() => t.success(json)), t.identity)),
  },
  'the work passed to delayReady': {
    treatment: 'awaited',
    outcome: containing('"cache" failed to start: Error: boom'),
    observe: (later) => {
      const cluster = new SimulatedCluster()
      const gossip = cluster.prepare('a')
      gossip.delayReady('cache', later(fail))
      cluster.run('a')
      return attempt(() => cluster.settle(gossip.ready()))
    },
  },
  'the work passed to delayLeave': {
    treatment: 'awaited',
    only: ['a promise', 'an Observable'],
    outcome: [containing('"upload" failed: Error: boom')],
    observe: async (later) => {
      const cluster = new SimulatedCluster()
      const gossip = cluster.start('a')
      const problems = problemsOf(gossip)
      gossip.delayLeave('upload', later(fail))
      await cluster.settle(gossip.leave())
      return problems
    },
  },
}
