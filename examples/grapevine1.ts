// A port of the README example from `grapevine`, this library's predecessor.
//
// A seed and 20 peers form a cluster. Another node joins and sets two keys, one permanent and one that expires. The
// output shows what the 20 peers see.
import { createGossip, type Gossip, type Schema, type ValuesOf } from 'grapevine-rx'
import { filter, take, takeWhile } from 'rxjs'

type Node = Gossip<ValuesOf<Schema>>

const create = (name: string, seeds: string[]): Node => createGossip({ cluster: 'grapevine1', name, seeds })

// Create a seed peer.
await using seed = create('seed', [])
await seed.start()
const seeds = [`127.0.0.1:${seed.address.port}`]

// Create 20 peers and point them at the seed. In production, each would be a separate process, and you'd use several
// seeds.
const peers = Array.from({ length: 20 }, (_, i) => create(`peer-${i + 1}`, seeds))

const knowsAll = (node: Node) =>
  node.peers$
    .pipe(
      filter(({ size }) => size === peers.length),
      take(1),
    )
    .forEach(() => {})
const known = Promise.all(peers.map(knowsAll))

const seen = Promise.all(
  peers.map((peer) => {
    const updates$ = peer.updates$.pipe(filter((update) => update.peer === 'updater'))
    updates$.subscribe(({ kind, key, value, peer: from }) => {
      console.log(`${peer.name}: ${from} ${kind} ${key}${kind === 'set' ? ` to ${JSON.stringify(value)}` : ''}`)
    })
    return updates$
      .pipe(
        filter(({ kind }) => kind === 'expired'),
        take(1),
      )
      .forEach(() => {})
  }),
)
await Promise.all(peers.map((peer) => peer.start()))
await known
console.log('All 20 peers have discovered each other and the seed.')

// Add another peer, which updates its state.
await using updater = create('updater', seeds)
await updater.start()
updater.set('somekey', 'somevalue')
const hasKey = (node: Node) =>
  node
    .values$('somekey')
    .pipe(takeWhile(({ size }) => size === 0))
    .forEach(() => {})
await Promise.all(peers.map(hasKey))
// This value expires on every node in 5 seconds.
updater.set('lease', 'mine', Date.now() + 5000)

await seen
const kept = peers.filter((peer) => peer.value('updater', 'somekey') === 'somevalue').length
const leases = peers.filter((peer) => peer.value('updater', 'lease') !== undefined).length
console.log(`${kept} of 20 hold somekey, ${leases} of 20 hold the lease.`)

await Promise.all(peers.map((peer) => peer.stop()))
