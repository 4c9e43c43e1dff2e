// Rotates the key of 100 nodes on real sockets, with 50 writes a second. After `npm run build`:
//
//   node bench/security/rotation.mjs [tcp|udp]
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { createGossip, nssocketTransport, udpTransport } from 'grapevine-rx'
import { BehaviorSubject, merge } from 'rxjs'

const transportOf = process.argv[2] === 'udp' ? udpTransport : nssocketTransport
const [oldKey, newKey] = [randomBytes(32).toString('base64'), randomBytes(32).toString('base64')]
const keysOf = Array.from({ length: 100 }, () => new BehaviorSubject([oldKey]))
const nodes = keysOf.map((keys, i) => {
  const options = { cluster: 'bench', host: `127.0.6.${i + 1}`, port: 7310, seeds: ['127.0.6.1:7310'], keys }
  return createGossip({ ...options, maxMessageBytes: 60_000 }, { transport: transportOf() })
})
const until = async (holds) => {
  while (!nodes.every(holds)) await delay(20)
}
await Promise.all(nodes.map((node) => node.start()))
await until(({ peers }) => peers.size === nodes.length - 1)
await delay(3000)

const problems = {}
const peersWithOtherKeys = new Map()
for (const node of nodes) {
  merge(node.failures$, node.diagnostics$).subscribe(({ kind }) => (problems[kind] = (problems[kind] ?? 0) + 1))
  node.otherKeys$.subscribe(({ size }) => peersWithOtherKeys.set(node, size))
}
for (const step of [[oldKey, newKey], [newKey, oldKey], [newKey]]) {
  await until((node) => peersWithOtherKeys.get(node) === 0)
  const startMs = Date.now()
  for (const [i, keys] of keysOf.entries()) {
    const waitMs = startMs + 20 * i - Date.now()
    if (waitMs > 0) await delay(waitMs)
    keys.next(step)
    nodes.at(-i).set('time', Date.now())
  }
}
const lastWriteMs = Date.now()
await until((node) => nodes.every((peer) => peer === node || node.value(peer.name, 'time') === peer.get('time')))
console.log(`all nodes agree ${Date.now() - lastWriteMs} ms after the last write; failures and diagnostics:`, problems)
await Promise.all(nodes.map((node) => node.stop()))
