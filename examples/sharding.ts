// Sharding without coordination: each node computes the owners from `peers$`. Nodes that see the same peers agree.
// With rendezvous hashing, a node that joins or fails moves only its own shards. The output shows 120 shards on three
// nodes, then a join and a failure. This is not a lock: while views differ, a shard may have two owners or none.
import { createHash } from 'node:crypto'
import { createGossip, type Gossip } from 'grapevine-rx'
import { distinctUntilChanged, filter, firstValueFrom, map, type Observable } from 'rxjs'

const shards = Array.from({ length: 120 }, (_, i) => `shard-${i}`)

const score = (shard: string, name: string): string => createHash('sha256').update(`${shard} ${name}`).digest('hex')

/** The owner of a shard among these nodes. */
const ownerOf = (shard: string, names: readonly string[]): string =>
  names.reduce((best, name) => (score(shard, name) > score(shard, best) ? name : best))

/** The owner of each shard, emitted whenever the live nodes change. `peers$` does not include the node itself. */
const owners$ = ({ name, peers$ }: Pick<Gossip<object>, 'name' | 'peers$'>): Observable<ReadonlyMap<string, string>> =>
  peers$.pipe(
    map((peers) => [...peers.values()].filter(({ status }) => status === 'alive').map((peer) => peer.name)),
    map((live) => [name, ...live].sort()),
    distinctUntilChanged((before, after) => before.join() === after.join()),
    map((names) => new Map(shards.map((shard) => [shard, ownerOf(shard, names)]))),
  )

// Twenty times as fast as the defaults, to keep the example short.
const pace = { roundIntervalMs: 50, roundJitterMs: 5, heartbeatIntervalMs: 50, evaluationIntervalMs: 50 }
const patience = { phiMinDeviationMs: 50, phiAcceptablePauseMs: 500 }
const make = (name: string, ...seeds: readonly string[]) =>
  createGossip({ cluster: 'sharding', name, seeds, ...pace, ...patience })

const ada = make('ada')
await ada.start()
const seed = `127.0.0.1:${ada.address.port}`
const [bob, cem, dan] = [make('bob', seed), make('cem', seed), make('dan', seed)]

/** The result if a node stops first. */
const none = { defaultValue: new Map<string, string>() }

/** Waits until these nodes see exactly each other, and returns the owners of the shards. */
async function agreed(...nodes: readonly ReturnType<typeof make>[]): Promise<ReadonlyMap<string, string>> {
  const isBetween = (owners: ReadonlyMap<string, string>): boolean => new Set(owners.values()).size === nodes.length
  const views = await Promise.all(nodes.map((node) => firstValueFrom(owners$(node).pipe(filter(isBetween)), none)))
  const [first, ...others] = views.map((owners) => [...owners].join())
  if (others.some((view) => view !== first)) throw new Error('they know the same peers, and do not agree')
  return views[0] as ReadonlyMap<string, string>
}

/** Describes which shards changed their owner. */
function moved(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): string {
  const moves = shards.filter((shard) => before.get(shard) !== after.get(shard))
  const names = (owners: ReadonlyMap<string, string>) => [...new Set(moves.map((shard) => owners.get(shard)))].sort()
  return `${moves.length} of ${shards.length} shards have moved, from ${names(before).join(', ')} to ${names(after).join(', ')}`
}

await Promise.all([bob.start(), cem.start()])
const three = await agreed(ada, bob, cem)
const count = (name: string): number => shards.filter((shard) => three.get(shard) === name).length
console.log(`ada has ${count('ada')} shards, bob ${count('bob')}, cem ${count('cem')}`)

await dan.start()
const four = await agreed(ada, bob, cem, dan)
console.log(`dan has come: ${moved(three, four)}`)

await bob.stop() // no goodbye: to the others this is a crash
console.log(`bob has failed: ${moved(four, await agreed(ada, cem, dan))}`)

await Promise.all([ada, cem, dan].map((node) => node.leave()))
