// Shares the deletions of in-memory caches between processes. Copy the part for your library.
//
// Only deletions are announced. If `set` were announced, too, caches that are filled again after a miss would keep emptying each other.
import type { BusDriver, CacheBusMessage, CreateBusDriverResult } from 'bentocache/types'
import type { Cache } from 'cache-manager'
import type { Cacheable } from 'cacheable'
import type { Messages } from 'grapevine-rx/messages'
import { Subscription } from 'rxjs'

type Method = (...parameters: unknown[]) => Promise<unknown>

/** Repeats the calls of these methods on all other processes. */
const shareCalls = <T extends object>(messages: Messages, topic: string, target: T, methods: (keyof T & string)[]) => {
  for (const method of methods) {
    const local = (target[method] as Method).bind(target)
    const shared: Method = (...parameters) => {
      messages.broadcast(`${topic}.${method}`, parameters)
      return local(...parameters)
    }
    Object.assign(target, { [method]: shared })
    messages.of$<unknown[]>(`${topic}.${method}`).subscribe(({ value }) => void local(...value).catch(console.error))
  }
}

/** For cache-manager, and for `CACHE_MANAGER` of NestJS. `name` tells the caches of one process apart. */
export const shareCacheManager = (messages: Messages, name: string, cache: Cache): void => {
  const clearLocally = cache.clear.bind(cache)
  messages.gaps$.subscribe(() => void clearLocally().catch(console.error))
  shareCalls(messages, name, cache, ['del', 'mdel', 'clear'])
}

/** For cacheable. Its own option `sync` copies values, and leaves out `clear`, tags, and keys that the sender has not cached. */
export const shareCacheable = (messages: Messages, name: string, cache: Cacheable): void => {
  const clearLocally = cache.clear.bind(cache)
  messages.gaps$.subscribe(() => void clearLocally().catch(console.error))
  shareCalls(messages, name, cache, ['delete', 'deleteMany', 'clear']) // `take` and `takeMany` call these
  shareCalls(messages, name, cache.tags, ['invalidateTag', 'invalidateTags'])
}

/** For `useBus` of a bentocache store that has only a first layer. `prefix` is the option of that name. */
export const bentocacheBus = (messages: Messages, prefix = 'bentocache'): CreateBusDriverResult => ({
  options: {},
  factory: () => {
    const subscriptions = new Subscription()
    const close = () => {
      subscriptions.unsubscribe()
      return Promise.resolve()
    }
    const driver: BusDriver = {
      setId: () => driver,
      onReconnect: () => undefined,
      publish: (channel, payload) => {
        const message = payload as CacheBusMessage
        if (message.type !== 'set') messages.broadcast(channel, message)
        // `deleteByTag` sets a key that the others would read from the second layer. Without one, they empty the namespace.
        else if (message.keys[0]?.startsWith('___bc:t:')) messages.broadcast(channel, { ...message, type: 'clear' })
        return Promise.resolve()
      },
      subscribe: (channel, handler) => {
        const handle = handler as unknown as (message: CacheBusMessage) => unknown
        subscriptions.add(messages.of$<CacheBusMessage>(channel).subscribe(({ value }) => handle({ ...value })))
        subscriptions.add(messages.gaps$.subscribe(() => handle({ type: 'clear', keys: [], namespace: prefix })))
        return Promise.resolve()
      },
      unsubscribe: close,
      disconnect: close,
    }
    return driver
  },
})
