// Shares cache deletions between processes, for cacheable, cache-manager, NestJS and bentocache.
//
// Only deletions are announced. If `set` were announced, too, caches that are filled again after a miss would empty each other for ever.
// On screen: a value that two processes have cached, and that is gone from both after one of them has deleted it. A process that is
// cut off misses the announcement, so give what you cache a time to live.
import 'reflect-metadata'
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager'
import { Logger, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { BentoCache, bentostore } from 'bentocache'
import { memoryDriver } from 'bentocache/drivers/memory'
import { type Cache, createCache } from 'cache-manager'
import { Cacheable } from 'cacheable'
import { createGossip } from 'grapevine-rx'
import { createMessages, type Messages } from 'grapevine-rx/messages'
import { filter, firstValueFrom } from 'rxjs'

/** Calls of these methods on one process are repeated on all others. `name` tells the caches of one process apart. */
const shareCalls = <C extends object>(
  messages: Messages,
  name: string,
  cache: C,
  methods: readonly (keyof C & string)[],
): C => {
  const local = new Map<string, (...parameters: unknown[]) => unknown>()
  for (const method of methods) {
    const call = (cache[method] as (...parameters: unknown[]) => unknown).bind(cache)
    local.set(method, call)
    const shared = (...parameters: unknown[]): unknown => {
      messages.broadcast(`cache:${name}`, [method, parameters])
      return call(...parameters)
    }
    Object.assign(cache, { [method]: shared })
  }
  messages.of$<[string, unknown[]]>(`cache:${name}`).subscribe(({ value: [method, parameters] }) => {
    local.get(method)?.(...parameters)
  })
  return cache
}

Logger.overrideLogger(false)

@Module({ imports: [CacheModule.register()] })
class App {}

/** One process: each cache as an application makes it, and then shared. */
const startProcess = async (name: string, ...seeds: readonly string[]) => {
  const gossip = createGossip({ cluster: 'caches', name, seeds })
  const messages = await createMessages(gossip)
  await gossip.joined()
  const nest = await NestFactory.createApplicationContext(App)

  const cacheable = shareCalls(messages, 'cacheable', new Cacheable({ ttl: '1h' }), ['delete', 'deleteMany', 'clear'])
  const manager = shareCalls(messages, 'manager', createCache({ ttl: 3_600_000 }), ['del', 'mdel', 'clear'])
  const ofNest = shareCalls(messages, 'nest', nest.get<Cache>(CACHE_MANAGER), ['del', 'mdel', 'clear'])
  const store = bentostore().useL1Layer(memoryDriver({}))
  const bento = shareCalls(messages, 'bento', new BentoCache({ default: 'main', stores: { main: store } }), [
    'delete',
    'deleteMany',
    'clear',
  ])

  const all = [
    ['cacheable', () => cacheable.set('42', 'old'), () => cacheable.get('42'), () => cacheable.delete('42')],
    ['cache-manager', () => manager.set('42', 'old'), () => manager.get('42'), () => manager.del('42')],
    ['NestJS', () => ofNest.set('42', 'old'), () => ofNest.get('42'), () => ofNest.del('42')],
    [
      'bentocache',
      () => bento.set({ key: '42', value: 'old' }),
      () => bento.get({ key: '42' }),
      () => bento.delete({ key: '42' }),
    ],
  ] as const
  const stop = () => Promise.all([gossip.leave(), nest.close(), bento.disconnectAll()])
  return { gossip, messages, all, stop }
}

const ada = await startProcess('ada')
const bob = await startProcess('bob', `127.0.0.1:${ada.gossip.address.port}`)
await firstValueFrom(ada.messages.peers$.pipe(filter((peers) => peers.has('bob'))), { defaultValue: undefined })

for (const [i, [name, fill, , remove]] of ada.all.entries()) {
  const [, fillOther, read] = bob.all[i]!
  await Promise.all([fill(), fillOther()])
  console.log(`${name}: bob has cached "${String(await read())}"`)
  await remove()
  while ((await read()) !== undefined) await new Promise(setImmediate)
  console.log(`${name}: ada has deleted it, and bob has none any more`)
}
await Promise.all([ada.stop(), bob.stop()])
