// Runs the recipes in caches/recipes.ts against real caches on two simulated nodes. Install the caches first:
// npm run extras -- frameworks
//
// For each cache, prints the deletion methods that evict bob's copy when ada calls them. The last check cuts bob off
// for long enough to miss a deletion, which should make him clear his caches.
import 'reflect-metadata'
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager'
import { Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'
import { type Cache, createCache } from 'cache-manager'
import { Cacheable } from 'cacheable'
import { createMessages } from 'grapevine-rx/messages'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { setTimeout } from 'node:timers/promises'
import { bentocacheBus, shareCacheable, shareCacheManager } from './caches/recipes.js'

/** A cache with one key. `read` returns the cached value, or caches the result of `load`. */
interface Subject {
  readonly read: (load: () => Promise<string>) => Promise<unknown>
  readonly deletions: Readonly<Record<string, () => Promise<unknown>>>
}

const key = '42'
const tags = ['products']

const ofCacheManager = (cache: Cache): Subject => ({
  read: (load) => cache.wrap(key, load),
  deletions: { del: () => cache.del(key), mdel: () => cache.mdel([key]), clear: () => cache.clear() },
})

const ofCacheable = (cache: Cacheable): Subject => ({
  read: async (load) =>
    (await cache.get(key)) ?? load().then((value) => cache.set(key, value, { tags }).then(() => value)),
  deletions: {
    delete: () => cache.delete(key),
    deleteMany: () => cache.deleteMany([key]),
    take: () => cache.take(key),
    takeMany: () => cache.takeMany([key]),
    clear: () => cache.clear(),
    invalidateTag: () => cache.tags.invalidateTag('products'),
    invalidateTags: () => cache.tags.invalidateTags(tags),
  },
})

const ofBentocache = (cache: ReturnType<BentoCache<never>['namespace']>): Subject => ({
  read: (factory) => cache.getOrSet({ key, factory, tags }),
  deletions: {
    delete: () => cache.delete({ key }),
    deleteMany: () => cache.deleteMany({ keys: [key] }),
    pull: () => cache.pull(key),
    expire: () => cache.expire({ key }),
    clear: () => cache.clear(),
    deleteByTag: () => cache.deleteByTag({ tags }),
  },
})

Logger.overrideLogger(false)

@Module({ imports: [CacheModule.register()] })
class App {}

const cluster = new SimulatedCluster()

const startProcess = async (name: string) => {
  const messages = createMessages(cluster.start(name))
  await cluster.advanceByAsync(5000)

  const manager = createCache({ ttl: 3_600_000 })
  shareCacheManager(messages, 'manager', manager)
  const nest = await NestFactory.createApplicationContext(App)
  shareCacheManager(messages, 'nest', nest.get<Cache>(CACHE_MANAGER))
  const cacheable = new Cacheable({ ttl: '1h', tags: true })
  shareCacheable(messages, 'cacheable', cacheable)
  const store = bentostore().useL1Layer(memoryDriver({})).useBus(bentocacheBus(messages))
  const bento = new BentoCache({ default: 'main', stores: { main: store } })

  const subjects: Record<string, Subject> = {
    'cache-manager': ofCacheManager(manager),
    NestJS: ofCacheManager(nest.get<Cache>(CACHE_MANAGER)),
    cacheable: ofCacheable(cacheable),
    bentocache: ofBentocache(bento),
    'a namespace of bentocache': ofBentocache(bento.namespace('shop')),
  }
  return { subjects, stop: () => Promise.all([nest.close(), bento.disconnectAll()]) }
}

const ada = await startProcess('ada')
const bob = await startProcess('bob')
let loads = 0
const load = () => {
  loads += 1
  return Promise.resolve(`version ${loads}`)
}

/** Checks that bob gets a cache hit before the deletion, even after ada reads the same key, and a miss after it. */
const reachesBob = async (cache: string, deletion: () => Promise<unknown>): Promise<boolean> => {
  const ofAda = ada.subjects[cache]!
  const ofBob = bob.subjects[cache]!
  // bentocache timestamps tags with the real clock, and drops entries created in the millisecond their tag was deleted.
  const beginMs = Date.now()
  while (Date.now() === beginMs) await setTimeout(1)
  // Fill ada's cache first, because reading an entry with an invalidated tag deletes it and broadcasts the deletion.
  await ofAda.read(load)
  await cluster.advanceByAsync(1000)
  const cached = await ofBob.read(load)
  await cluster.advanceByAsync(1000)
  await ofAda.read(load)
  await cluster.advanceByAsync(1000)
  const isHit = (await ofBob.read(load)) === cached
  await deletion()
  await cluster.advanceByAsync(1000)
  return isHit && (await ofBob.read(load)) !== cached
}

for (const [cache, { deletions }] of Object.entries(ada.subjects)) {
  const working: string[] = []
  for (const [name, deletion] of Object.entries(deletions)) if (await reachesBob(cache, deletion)) working.push(name)
  const deleteDuringPartition = async (): Promise<void> => {
    cluster.network.partition(['bob'])
    await Object.values(deletions)[0]!()
    await cluster.advanceByAsync(60_000)
    cluster.network.heal()
    await cluster.advanceByAsync(15_000)
  }
  if (await reachesBob(cache, deleteDuringPartition)) working.push('a missed deletion')
  console.log(`${cache}: ${working.join(', ')}`)
}
await Promise.all([ada.stop(), bob.stop()])
