// Keeps each shopping cart in memory on the process that owns its id. Other processes send their requests to the owner.
//
// Three processes add to the same cart. Then one leaves, and we count how many carts change owner. This example only
// routes requests, so a cart loses its items when it moves. See docs/guides/ownership.md for how to hand them over.
import { createGossip } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import { takeWhile } from 'rxjs'

const startProcess = async (name: string, ...seeds: readonly string[]) => {
  const gossip = createGossip({ cluster: 'carts', name, seeds })
  const messages = createMessages(gossip)
  await gossip.start()

  const carts = new Map<string, readonly string[]>()
  messages.answer<{ id: string; item: string }, string>('add', ({ id, item }) => {
    const items = [...(carts.get(id) ?? []), item]
    carts.set(id, items)
    return `${name} holds ${items.join(', ')}`
  })

  const add = (id: string, item: string) =>
    messages.request<string>(gossip.owner(id), 'add', { id, item }).forEach((cart) => console.log(`${name}: ${cart}`))
  const hasPeers = (count: number) => messages.peers$.pipe(takeWhile(({ size }) => size !== count)).forEach(() => {})
  return { gossip, add, hasPeers }
}

const ada = await startProcess('ada')
const seed = `127.0.0.1:${ada.gossip.address.port}`
const bob = await startProcess('bob', seed)
const cem = await startProcess('cem', seed)
await Promise.all([ada, bob, cem].map(({ hasPeers }) => hasPeers(2)))

await ada.add('cart-7', 'tea')
await bob.add('cart-7', 'milk')
await cem.add('cart-7', 'honey')

const owners = () => Array.from({ length: 120 }, (_, i) => ada.gossip.owner(`cart-${i}`))
const before = owners()
await bob.gossip.leave()
await ada.hasPeers(1)
const reassigned = owners().filter((owner, i) => owner !== before[i])
console.log(
  `bob owned ${before.filter((owner) => owner === 'bob').length} of 120 carts; ${reassigned.length} have a new owner`,
)

await Promise.all([ada.gossip.leave(), cem.gossip.leave()])
