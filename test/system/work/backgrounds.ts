import { NEVER } from 'rxjs'
import { createSharedMap } from '../../../src/features/shared-map/index.js'
import { clusterFeed } from '../../../src/gossip/index.js'
import { longTtl, times, type World } from './world.js'

/** Makes a background that adds `count` items to each node. */
const onBoth =
  (count: number, add: (node: World['a'], index: number) => unknown) =>
  ({ a, b }: World): void => {
    for (const node of [a, b]) times(count, (index) => add(node, index))
  }

/** The state and subscribers that a cluster collects in production. No operation touches any of them. */
export const backgrounds: Record<string, (world: World) => void> = {
  values: onBoth(3000, ({ gossip }, i) => gossip.set(`other:${i}`, i)),
  leases: onBoth(1000, ({ gossip }, i) => gossip.set(`lease:${i}`, i, longTtl)),
  tombstones: onBoth(1000, ({ gossip }, i) => {
    gossip.set(`gone:${i}`, i)
    gossip.delete(`gone:${i}`)
  }),
  presence: onBoth(500, ({ presence }, i) => presence.track(`room${i % 50}`, `user${i}`, i)),
  entries: onBoth(1000, ({ map }, i) => map.set(`other:${i}`, i, i % 2 === 0 ? longTtl : undefined)),
  maps: onBoth(30, ({ gossip }, i) => createSharedMap(gossip, `map${i}`)),
  namespaces: onBoth(100, ({ gossip }, i) => gossip.namespace(`space${i}`).updates$.subscribe()),
  families: onBoth(200, ({ gossip }, i) => gossip.family$(`quiet:${i}:*`).subscribe()),
  feeds: onBoth(100, ({ gossip }, i) =>
    clusterFeed(gossip, { keys: [`quiet${i}`], families: [`quiet:${i}:*`] }).subscribe(),
  ),
  subscribers: onBoth(200, ({ gossip, presence, map, messages }, i) => {
    gossip.values$(`quiet${i}`).subscribe()
    gossip.owner$(`quiet${i}`).subscribe()
    presence.list$(`quiet${i}`).subscribe()
    map.value$(`quiet${i}`).subscribe()
    messages.of$(`quiet${i % 20}`).subscribe()
  }),
  requests: ({ a, b }) => {
    b.messages.answer('never', () => NEVER)
    times(200, (i) => a.messages.request(b.gossip.name, 'never', i, { timeoutMs: longTtl.ttlMs }).subscribe())
  },
}
