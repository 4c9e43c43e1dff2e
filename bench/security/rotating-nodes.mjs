// One process with some nodes of rotation.mjs, which sends it commands.
import { setTimeout as delay } from 'node:timers/promises'
import { createGossip, nssocketTransport, udpTransport } from 'grapevine-rx'
import { BehaviorSubject, merge } from 'rxjs'

const { protocol, allHosts, hosts, key } = JSON.parse(process.argv[2])
const [port, lastStep] = [7310, 2]
const problems = []

const nodes = hosts.map((host) => {
  const keys = new BehaviorSubject([key])
  const seeds = host === allHosts[0] ? [] : [`${allHosts[0]}:${port}`]
  const gossip = createGossip(
    { cluster: 'bench', host, port, seeds, encryptionKeys: keys, limits: { maxMessageBytes: 60_000 } },
    { transport: protocol === 'udp' ? udpTransport() : nssocketTransport() },
  )
  const node = { gossip, keys, peersWithOtherKeys: 0 }
  gossip.otherKeys$.subscribe(({ size }) => (node.peersWithOtherKeys = size))
  merge(gossip.failures$, gossip.diagnostics$).subscribe(({ kind }) => problems.push(kind))
  return node
})

const conditions = {
  joined: ({ gossip }) => gossip.peers.size === allHosts.length - 1,
  sameKeys: ({ peersWithOtherKeys }) => peersWithOtherKeys === 0,
  agreed: ({ gossip }) => [...gossip.peers.keys()].every((peer) => gossip.value(peer, 'step') === lastStep),
}

await Promise.all(nodes.map(({ gossip }) => gossip.start()))
process.on('disconnect', () => process.exit())
process.on('message', async ({ host, keys, step, condition }) => {
  if (keys !== undefined) return nodes[hosts.indexOf(host)].keys.next(keys)
  if (step !== undefined) return nodes[hosts.indexOf(host)].gossip.set('step', step)
  for (const node of nodes) while (!conditions[condition](node)) await delay(10)
  process.send(problems)
})
