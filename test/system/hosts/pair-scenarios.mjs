// Checks that two nodes that watch their contact keep working behind a firewall, and recover from a lost host.
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { execa } from 'execa'
import manifest from '../../../package.json' with { type: 'json' }

const cli = fileURLToPath(new URL(`../../../${manifest.bin['grapevine-rx']}`, import.meta.url))
const isInContact = ({ contact }) => contact?.isInContact === true

const startWatcher = ({ network, hosts, nodes, spawn }, host, seed) => {
  network.setNames(host, hosts)
  const node = spawn(host, { seeds: [`${seed.name}:7000`] })
  node.command({ watchesContact: true })
  nodes.push(node)
}

/** Silences the host of the node with the first name, so that the other never finds its port closed. */
const loseFirstHost = async ({ network, hosts, nodes, until }) => {
  const lost = nodes.shift()
  network.cut(
    hosts.find(({ name }) => name === lost.name),
    hosts,
  )
  lost.kill('SIGKILL')
  await until(`${lost.name} is lost, and the other node reports it as failed`, () => nodes[0].alive.length === 0)
  if (isInContact(nodes[0])) throw new Error('the second of two nodes kept its contact without the first')
  return lost
}

const oneWayFirewall = async (cluster) => {
  const { network, hosts, nodes, until, withoutProblems } = cluster
  for (const host of hosts.slice(0, 2)) startWatcher(cluster, host, hosts[1])
  await until('two nodes are in contact', () => nodes.every((node) => isInContact(node) && node.alive.length === 1))
  await delay(3000) // the first node needs its own connection, which it opens with its next probe
  network.blockPort(hosts[0], 7000)
  await withoutProblems("a firewall blocks the first node's port", () => delay(15_000))
  await until('both are still in contact', () => nodes.every(isInContact), 5000)
  network.heal()
}

const replacedHost = async (cluster) => {
  const { hosts, nodes, until } = cluster
  await loseFirstHost(cluster)
  startWatcher(cluster, hosts[2], hosts[1])
  await until('contact returns once a new host replaces it', () => nodes.every(isInContact), 90_000)
}

const writtenOffHost = async (cluster) => {
  const { network, hosts, nodes, until } = cluster
  const { name } = await loseFirstHost(cluster)
  network.setNames(hosts[3], hosts)
  const flags = ['-c', 'hosts', '-s', `${hosts[2].ip}:7000`, '--host', '0.0.0.0', '--name', name, '--stdin']
  await execa('ip', ['netns', 'exec', hosts[3].space, process.execPath, cli, 'agent', ...flags], {
    stdin: 'ignore',
    env: { GOSSIP_KEY: 'plain' },
  })
  await until('contact returns once an agent has taken its name and left', () => isInContact(nodes[0]), 10_000)
}

export const pairScenarios = [oneWayFirewall, replacedHost, writtenOffHost]
