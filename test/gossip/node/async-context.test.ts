import { AsyncLocalStorage } from 'node:async_hooks'
import { clusterFeed, createGossip, type Gossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { filter, firstValueFrom, merge, type Observable, of, Subject, take, tap, timer } from 'rxjs'
import { hostFor } from '../../../src/gossip/node/contract/host.js'
import type * as AsyncContext from '../../../src/lib/async-context.js'
import { createPresence } from '../../../src/features/presence/index.js'

const request = new AsyncLocalStorage<string>()

const nodes: Gossip[] = []
afterEach(() => Promise.all(nodes.splice(0).map((node) => node.stop())))
afterAll(() => request.disable())

const createNode = (name: string, seed?: Gossip): Gossip => {
  const node = createGossip({ cluster: 'context', name, seeds: seed ? [`127.0.0.1:${seed.address.port}`] : [] })
  nodes.push(node)
  return node
}

const startNode = async (name: string, seed?: Gossip): Promise<Gossip> => {
  const node = createNode(name, seed)
  await node.start()
  return node
}

/** The stores that a subscriber sees, each once. */
const storesOf = (...streams: Observable<unknown>[]): Set<string | undefined> => {
  const stores = new Set<string | undefined>()
  merge(...streams).subscribe(() => stores.add(request.getStore()))
  return stores
}

const none = new Set([undefined])

test('no subscriber sees the store of a request that starts a node, writes to it, or makes it leave', async () => {
  const ada = await request.run('start of ada', () => startNode('ada'))
  const bob = createNode('bob', ada)
  const stores = storesOf(
    ...[ada, bob].flatMap((node) => [
      ...[node.updates$, node.values$('load'), node.peers$, node.members$, node.status$],
      ...[node.membership$, node.diagnostics$, node.rounds$, node.heartbeats$],
    ]),
  )
  await request.run('start of bob', () => bob.start())

  const arrived = firstValueFrom(ada.updates$)
  request.run('write', () => bob.set('load', 1))
  await arrived
  const left = firstValueFrom(ada.membership$.pipe(filter(({ kind }) => kind === 'left')))
  await request.run('leave', () => bob.leave())
  await left
  request.run('late write', () => bob.set('load', 2))

  expect(stores).toEqual(none)
})

test('a subscriber gets the current state in its own context, and the others get its write outside of it', async () => {
  const ada = await startNode('ada')
  const others = storesOf(ada.members$, ada.status$)
  const write$ = ada.peers$.pipe(
    take(1),
    tap(() => void ada.drain()),
  )

  expect(request.run('mine', () => storesOf(write$))).toEqual(new Set(['mine']))
  expect(ada.status).toBe('draining')
  expect(others).toEqual(none)
})

test('the timers of a namespace run outside the request that set them', async () => {
  const { scheduler } = createNode('ada').namespace('test')
  const storeAfter = (delayMs: number): Promise<unknown> =>
    new Promise((resolve) => timer(delayMs, scheduler).subscribe(() => resolve(request.getStore())))

  expect(await request.run('timer', () => Promise.all([0, 1].map(storeAfter)))).toEqual([undefined, undefined])
})

test('a connection runs outside the request that opened it [slow]', async () => {
  const ada = await startNode('ada')
  const bob = await startNode('bob', ada)
  const ignore = (): void => undefined
  const events = { opened: ignore, received: ignore, drained: ignore, closed: ignore }
  const open = (node: Gossip) =>
    hostFor(node).openChannels({
      service: 'test',
      maxFrameBytes: 100,
      accept: () => events,
    })
  const channels = open(ada)
  await open(bob).listening

  const store = await new Promise((resolve) =>
    request.run('dial', () =>
      channels.connect('bob', bob.address, { ...events, opened: () => resolve(request.getStore()) }),
    ),
  )
  expect(store).toBeUndefined()
})

test('no subscriber of a shared map sees the store of a request that creates it or writes to it [slow]', async () => {
  const ada = await startNode('ada')
  const bob = await startNode('bob', ada)
  const maps = request.run('creation', () => [ada, bob].map((node) => createSharedMap(node, 'flags')))
  const stores = storesOf(...maps.flatMap((map) => [map.changes$, map.value$('beta')]))
  await Promise.all(maps.map((map) => map.ready()))

  for (const map of maps) {
    await request.run('write', () => {
      map.set('beta', true)
      return map.replicated()
    })
    await request.run('deletion', () => {
      map.delete('beta')
      return map.replicated()
    })
  }
  expect(stores).toEqual(none)
})

test('no subscriber of presence sees the store of a request that tracks a user', async () => {
  const ada = await startNode('ada')
  const bob = await startNode('bob', ada)
  const [own, other] = request.run('creation', () => [createPresence(ada), createPresence(bob)] as const)
  const stores = storesOf(...[own, other].flatMap((presence) => [presence.changes$('lobby'), presence.list$('lobby')]))
  const change = async (name: string, action: () => unknown): Promise<void> => {
    const arrived = firstValueFrom(other.changes$('lobby'))
    request.run(name, action)
    await arrived
  }

  let entry: ReturnType<typeof own.track> | undefined
  await change('track', () => {
    entry = own.track('lobby', 'ada', 1)
  })
  await change('update', () => entry?.update(2))
  await change('untrack', () => entry?.unsubscribe())
  expect(stores).toEqual(none)
})

test('a job and its events run outside the request that has added it', async () => {
  const ada = await startNode('ada')
  const jobs = request.run('creation', () => createJobs(ada))
  const stores = storesOf(jobs.runs$, jobs.statuses$)
  await request.run('once', () => jobs.once('import', () => void stores.add(request.getStore())))
  expect(stores).toEqual(none)
})

test('the functions and the subscriber of a feed run in the context of the subscription, not of a writer', async () => {
  const ada = await startNode('ada')
  const changes = new Subject<{ key: string; value: number }>()
  const stores = { keys: new Set(), select: new Set(), subscriber: new Set() }
  const record = (name: keyof typeof stores) => (): true => {
    stores[name].add(request.getStore())
    return true
  }
  const map = {
    isReady: true,
    ready: async () => {},
    get: () => 1,
    value$: () => of(1),
    keys: () => [],
    changes$: changes,
  }
  const presence = createPresence<number>(ada)
  const feed$ = clusterFeed(ada, {
    maps: { flags: { from: map, keys: record('keys') } },
    presence: { from: presence, url: '/?topic=lobby', allow: () => true, select: record('select') },
  })
  const messages = new Subject<unknown>()
  const observer = { next: record('subscriber'), complete: record('subscriber') }
  request.run('browser', () => feed$.pipe(tap(observer)).subscribe(messages))

  request.run('writer', () => presence.track('lobby', 'ada', 1))
  request.run('writer', () => changes.next({ key: 'beta', value: 1 }))
  await firstValueFrom(messages)
  await request.run('leave', () => ada.leave())

  const browser = new Set(['browser'])
  expect(stores).toEqual({ keys: browser, select: browser, subscriber: browser })
})

describe('the empty context', () => {
  const load = (): typeof AsyncContext => {
    jest.resetModules()
    return jest.requireActual('../../../src/lib/async-context.js')
  }

  it('is empty although a request has loaded the package', () => {
    const { inEmptyContext } = request.run('first request', load)
    expect(inEmptyContext(() => request.getStore())).toBeUndefined()
  })

  it('does not keep a store that a callback has entered', () => {
    const { inEmptyContext } = load()
    inEmptyContext(() => request.enterWith('earlier request'))
    expect(inEmptyContext(() => request.getStore())).toBeUndefined()
  })
})
