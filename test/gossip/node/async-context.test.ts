import { AsyncLocalStorage, createHook } from 'node:async_hooks'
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

/** Collects the distinct AsyncLocalStorage stores that a subscriber to these streams sees. */
const storesOf = (...streams: Observable<unknown>[]): Set<string | undefined> => {
  const stores = new Set<string | undefined>()
  merge(...streams).subscribe(() => stores.add(request.getStore()))
  return stores
}

const none = new Set([undefined])

test("subscribers don't inherit the async context of a request that calls start, set or leave", async () => {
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

test("a new subscriber gets the current state in its own async context, which doesn't leak to other subscribers", async () => {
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

test("a namespace's timers run outside the async context of the request that set them", async () => {
  const { scheduler } = createNode('ada').namespace('test')
  const storeAfter = (delayMs: number): Promise<unknown> =>
    new Promise((resolve) => timer(delayMs, scheduler).subscribe(() => resolve(request.getStore())))

  expect(await request.run('timer', () => Promise.all([0, 1].map(storeAfter)))).toEqual([undefined, undefined])
})

test("a channel's events run outside the async context of the request that opened it [slow]", async () => {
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

test("shared map subscribers don't inherit the async context of a request that creates or writes to the map [slow]", async () => {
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

test("presence subscribers don't inherit the async context of a request that tracks a user", async () => {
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

test('a job and its events run outside the async context of the request that added it', async () => {
  const ada = await startNode('ada')
  const jobs = request.run('creation', () => createJobs(ada))
  const stores = storesOf(jobs.runs$, jobs.statuses$)
  await request.run('once', () => jobs.once('import', () => void stores.add(request.getStore())))
  expect(stores).toEqual(none)
})

test("a feed's callbacks and subscriber run in the subscription's async context, not the writer's", async () => {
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

describe('inEmptyContext', () => {
  const load = (): typeof AsyncContext => {
    jest.resetModules()
    return jest.requireActual('../../../src/lib/async-context.js')
  }

  it('has no store, even if the package was loaded during a request', () => {
    const { inEmptyContext } = request.run('first request', load)
    expect(inEmptyContext(() => request.getStore())).toBeUndefined()
  })

  it("doesn't keep a store that an earlier callback set with enterWith", () => {
    const { inEmptyContext } = load()
    inEmptyContext(() => request.enterWith('earlier request'))
    expect(inEmptyContext(() => request.getStore())).toBeUndefined()
  })
})

test("the package's async resources tell leak detectors that they don't keep the process alive", () => {
  const refs: unknown[] = []
  const init = (_id: number, type: string, _trigger: number, resource: { hasRef?: () => boolean }): void => {
    if (type === 'grapevine-rx') refs.push(resource.hasRef?.())
  }
  const hook = createHook({ init }).enable()
  jest.resetModules()
  const { captureContext, inEmptyContext } = jest.requireActual<typeof AsyncContext>(
    '../../../src/lib/async-context.js',
  )
  inEmptyContext(captureContext)
  hook.disable()
  expect(refs).toEqual([false, false])
})
