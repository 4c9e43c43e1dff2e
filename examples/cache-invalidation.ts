// Cache invalidation with expiring keys: when one process changes a record, all others drop their cached copy.
// Two web servers read articles through a cache, and one of them changes an article. The output shows each read, and
// when the invalidation key expires. A partitioned process learns of the change late, so the cache's time to live
// bounds the staleness.
import { createGossip } from 'grapevine-rx'
import { filter, take } from 'rxjs'

/** The time to live of a cached copy, and therefore of an invalidation key. */
const copyLivesMs = 2000

/** Stands for a slow shared database. */
const articles = new Map([['42', 'Gossip, first edition']])

// Ten times as fast as the defaults, to keep the example short.
const options = { cluster: 'caching', roundIntervalMs: 100, roundJitterMs: 10 }

function createServer(name: string, seeds: readonly string[] = []) {
  const gossip = createGossip({ ...options, name, seeds })
  const cache = new Map<string, { article: string | undefined; untilMs: number }>()
  gossip.updates$.pipe(filter(({ kind }) => kind === 'set')).subscribe(({ peer, key }) => {
    console.log(`${name}: ${peer} has changed ${key}`)
    cache.delete(key)
  })
  const read = (id: string): void => {
    const key = `article:${id}`
    const copy = cache.get(key)
    const isFresh = copy !== undefined && copy.untilMs > Date.now()
    const article = isFresh ? copy.article : articles.get(id)
    if (!isFresh) cache.set(key, { article, untilMs: Date.now() + copyLivesMs })
    console.log(`${name}: "${article}", from the ${isFresh ? 'cache' : 'database'}`)
  }
  const write = (id: string, article: string): void => {
    const key = `article:${id}`
    articles.set(id, article) // write first, so that a server that drops its copy reads the new one
    cache.delete(key)
    gossip.set(key, Date.now(), Date.now() + copyLivesMs)
  }
  return { gossip, read, write }
}

const first = createServer('first')
await first.gossip.start()
const second = createServer('second', [`127.0.0.1:${first.gossip.address.port}`])
await second.gossip.start()
await first.gossip.peers$
  .pipe(
    filter(({ size }) => size === 1),
    take(1),
  )
  .forEach(() => {})

second.read('42')
second.read('42')

const told = second.gossip.updates$.pipe(take(1)).forEach(() => {})
const expired = second.gossip.updates$
  .pipe(
    filter(({ kind }) => kind === 'expired'),
    take(1),
  )
  .forEach(() => {})
first.write('42', 'Gossip, second edition')
await told
second.read('42')

await expired
console.log('no copy can be older than that: the note is gone')
await Promise.all([first, second].map(({ gossip }) => gossip.leave()))
