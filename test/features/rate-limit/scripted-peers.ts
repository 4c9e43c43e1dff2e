import { createMessages } from 'grapevine-rx/messages'
import { createRateLimitStore, type RateLimitOptions } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { firstValueFrom } from 'rxjs'
import { rankedByScore } from '../../../src/lib/pure/hash.js'
import { type Answer, type Copy, keyOf, slotIndexOf, type Update } from '../../../src/features/rate-limit/protocol.js'

const channel = 'rate-limit.api'

export const silence = (): Promise<never> => new Promise(() => {})

/** Returns an encoded counter in which another writer has just counted `hits` hits. */
export const counterWith = (hits: number): string => `7,2,60000,-60000,0,0,0,${hits}`

export const copyOf = (client: string, hits: number): Copy => ({
  key: keyOf(client),
  counter: counterWith(hits),
  ageMs: 0,
})

export const slotOf = (client: string): number => slotIndexOf(keyOf(client))

/** Starts a node that speaks the rate limit protocol. Tests script its answers to force specific races. */
const startPeer = (cluster: SimulatedCluster, host: string) => {
  const gossip = cluster.start(host)
  const messages = createMessages(gossip, { namespace: channel })
  const handlers = {
    update: jest.fn((updates: Update[]): Answer[] | Promise<never> =>
      updates.map(() => ({ addedHits: 1, counter: counterWith(1) })),
    ),
    replicate: jest.fn((_: Copy[]): object => ({ isLeaving: false })),
    release: jest.fn((_: number[]): object => ({ copies: [], claimants: [] })),
    fetch: jest.fn((_: string[]): object => silence()),
  }
  for (const [topic, handler] of Object.entries(handlers)) messages.answer(topic, (value: never) => handler(value))
  const register = (fields = {}): void =>
    gossip.namespace('rate-limit').set(channel, { format: 1, id: host.charCodeAt(0), isClosing: false, ...fields })
  const ask = (topic: keyof typeof handlers, value: unknown) =>
    cluster.settle(firstValueFrom(messages.request(cluster.gossip('a').name, topic, value)))
  return { ...handlers, gossip, messages, register, ask }
}

/** Starts a store with a limit of 4 on host `a`, plus the scripted peers `p` and `q`. Only `p` is registered. */
export const startWithPeers = async (options: RateLimitOptions = {}) => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  const p = startPeer(cluster, 'p')
  const q = startPeer(cluster, 'q')
  p.register()
  const gossip = cluster.start('a')
  const warnings: string[] = []
  gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'rate-limit-local' && warnings.push(message))
  const store = createRateLimitStore(gossip, 'api', options)
  store.init({ windowMs: 60_000, limit: 4 })
  await cluster.settle(store.ready())
  cluster.advanceBy(1000)

  const names = cluster.names.map((host) => cluster.gossip(host).name)
  /** Finds a client whose slot has these hosts as its top-ranked candidates, in order. */
  const clientOf = (hosts: string): string => {
    const wanted = Array.from(hosts, (host) => cluster.gossip(host).name)
    for (let i = 0; ; i++) {
      const ranked = rankedByScore(String(slotOf(`client-${i}`)), names)
      if (wanted.every((name, rank) => ranked[rank] === name)) return `client-${i}`
    }
  }
  const hit = async (client: string): Promise<number> => (await cluster.settle(store.increment(client))).totalHits
  return { cluster, gossip, store, p, q, warnings, clientOf, hit, own: clientOf('ap'), remote: clientOf('pa') }
}
