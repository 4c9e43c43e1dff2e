// Tests encrypted messages under real network faults. Each scenario reuses the cluster from the previous one.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { isWhole } from './scenarios.mjs'

const key = randomBytes(32).toString('base64')

const tellAll = (nodes, messages) => nodes.forEach((node) => node.command({ messages }))

const start = async ({ network, hosts, nodes, spawn, until }, options) => {
  for (const host of hosts) network.setNames(host, hosts)
  nodes.push(...hosts.map((host) => spawn(host, { key, hasMessages: true, ...options })))
  await until('all nodes take messages', () => nodes.every(({ receivers }) => receivers === nodes.length - 1))
}

/** Fetches every node's message records, and throws if any node reported a loss. */
const fetchAccounts = async ({ nodes, waitFor }, when) => {
  for (const node of nodes) node.accounts = undefined
  tellAll(nodes, 'report')
  await waitFor('all report their accounts', () => nodes.every(({ accounts }) => accounts !== undefined))
  const [loss] = nodes.flatMap(({ accounts }) => accounts.losses)
  if (loss !== undefined) throw new Error(`a message was lost ${when}: ${JSON.stringify(loss)}`)
  return nodes.map(({ accounts }) => accounts)
}

/** Waits until every node has received exactly the numbers that each peer sent it, in order. */
const allArrive = (cluster, when, withinMs) => {
  const { nodes, until } = cluster
  const isBalanced = async () => {
    await fetchAccounts(cluster, when)
    return nodes.every((from) =>
      nodes.every((to) => isDeepStrictEqual(from.accounts.sent[to.name], to.accounts.received[from.name])),
    )
  }
  return until(`each message arrives once and in order ${when}`, isBalanced, withinMs)
}

const sendingThrough = async (cluster, what, fault) => {
  const { nodes, waitFor } = cluster
  tellAll(nodes, 'start')
  await fault()
  await waitFor(`all are alive after ${what}`, () => isWhole(nodes))
  tellAll(nodes, 'stop')
  await allArrive(cluster, `through ${what}`)
}

/** How long to watch for false failure reports after a fault. */
const detectionMs = 6000

/** Like `sendingThrough`, but also checks that no node reports a peer as failed or restarted. */
const unnoticed = (cluster, what, fault) =>
  sendingThrough(cluster, what, () =>
    cluster.withoutProblems(what, async () => {
      await fault()
      await delay(detectionMs)
    }),
  )

const quietTime = async (cluster, ms, what) => {
  tellAll(cluster.nodes, 'broadcast')
  await allArrive(cluster, 'on new connections')
  await cluster.withoutProblems(what, () => delay(ms))
  tellAll(cluster.nodes, 'broadcast')
  // Allow only 3 s, which is less than a sender would need to give up on a dead connection.
  await allArrive(cluster, `after ${what}`, 3000)
}

const natTimeout = async (cluster) => {
  cluster.network.forgetIdleConnections(cluster.hosts[0], 20)
  await start(cluster, { advertise: undefined })
  await quietTime(cluster, 22_000, 'a quiet time above the timeout of a NAT')
  cluster.network.heal()
}

const lasting = async ({ network }, ms, begin) => {
  begin()
  await delay(ms)
  network.heal()
}

const resetPort = (cluster) =>
  unnoticed(cluster, 'a port that resets all connections for 1 s', () =>
    lasting(cluster, 1000, () => cluster.network.reset(cluster.hosts[1], 7000)),
  )

const newAddresses = (count, firstNumber) => (cluster) =>
  unnoticed(cluster, `a new address for ${count} of 5 hosts`, async () => {
    const { network, hosts, nodes, waitFor } = cluster
    for (const [i, host] of hosts.slice(0, count).entries()) network.move(host, `10.77.0.${firstNumber + i}`)
    for (const host of hosts) network.setNames(host, hosts)
    const knowsAll = (node) => hosts.every(({ name, ip }) => name === node.name || node.hosts.includes(ip))
    await waitFor('all learn the new addresses', () => nodes.every(knowsAll))
  })

/** Injects each kind of fault once, with a random order, host and duration. */
const randomFaults = (cluster) =>
  sendingThrough(cluster, 'random resets, partitions, pauses and packet loss', async () => {
    const { network, hosts, nodes, random } = cluster
    const below = (limit) => Math.floor(random() * limit)
    const longMs = () => 5000 + below(7000)
    const faults = [
      (i) => lasting(cluster, 1000, () => network.reset(hosts[i])),
      (i) => lasting(cluster, 3000, () => network.lose(hosts[i], 30)),
      (i) =>
        lasting(cluster, longMs(), () =>
          hosts.forEach((host) => network.cut(host, host === hosts[i] ? hosts : [hosts[i]])),
        ),
      async (i) => {
        nodes[i].kill('SIGSTOP')
        await delay(longMs())
        nodes[i].kill('SIGCONT')
      },
    ]
    while (faults.length > 0) {
      const [fault] = faults.splice(below(faults.length), 1)
      await delay(below(1000))
      await fault(below(hosts.length))
    }
  })

export const messageScenarios = [natTimeout, resetPort, newAddresses(1, 50), newAddresses(5, 60), randomFaults]

/** The number of recent round trips that a node bases its timeouts on. */
const rememberedRoundTrips = 24

/**
 * Waits for the nodes to forget the slow round trips from startup, when all suites launch together and overload the
 * machine. Until then, they would mistake a silent peer for a busy one.
 */
const recoverFromStart = async (cluster) => {
  const before = await fetchAccounts(cluster, 'at the start')
  const hasRecovered = ({ roundTrips }, i) => roundTrips >= before[i].roundTrips + rememberedRoundTrips
  const haveAllRecovered = async () => (await fetchAccounts(cluster, 'at the start')).every(hasRecovered)
  await cluster.until('all nodes forget the round trips of the start', haveAllRecovered, 60_000)
}

/**
 * Returns a scenario in which the first node must reach the second within 10 s of the fault, without any other node
 * being able to read the traffic.
 */
const relayedThrough = (what, fault, isRelayed) => async (cluster) => {
  const { network, hosts, nodes, until } = cluster
  const holds = (condition) => async () => condition(await fetchAccounts(cluster, `through ${what}`))
  tellAll(nodes, 'start')
  await delay(1000)
  fault(network, hosts)
  await delay(5000)
  tellAll(nodes, 'stop')
  await allArrive(cluster, `10 s after ${what}`, 5000)

  const before = await fetchAccounts(cluster, `through ${what}`)
  tellAll([nodes[0]], 'ask')
  await until(
    'a request gets its reply',
    holds(([first]) => first.replies > before[0].replies),
  )
  const [, second, ...others] = (await fetchAccounts(cluster, `through ${what}`)).map(({ decrypted }, i) => ({
    bytes: decrypted.bytes - before[i].decrypted.bytes,
    secrets: decrypted.secrets - before[i].decrypted.secrets,
  }))
  if (second.secrets === 0) throw new Error('the test does not see what a process decrypts')
  if (others.some(({ secrets }) => secrets > 0)) throw new Error(`a relay has read a request after ${what}`)
  if (isRelayed && others.every(({ bytes }) => bytes < 1_000_000)) throw new Error(`no node relays after ${what}`)

  await until(
    'the metric shows the relay',
    holds(([first]) => first.relayedPeers === 1),
  )
  network.heal()
  await until(
    'all take the direct links back',
    holds((all) => all.every(({ relayedPeers }) => relayedPeers === 0)),
  )
}

const cutBothWays = (network, [first, second]) => {
  network.cut(first, [second])
  network.cut(second, [first])
}

export const relayScenarios = [
  (cluster) => start(cluster),
  recoverFromStart,
  relayedThrough('a cut', cutBothWays, true),
  relayedThrough('a one-way cut', (network, [first, second]) => network.cut(second, [first]), true),
  relayedThrough('a blocked port', (network, [, second]) => network.blockPort(second, 7000), false),
  relayedThrough('a port that refuses', (network, [, second]) => network.reset(second, 7000), false),
]

/**
 * Runs each node behind a sidecar proxy. It listens on loopback, on a different port from the one it advertises, so all
 * its peers appear to connect from the same address.
 */
const behindSidecars = async (cluster) => {
  const { network, hosts } = cluster
  const startSidecar = (host) => network.startSidecar(host, 7000, 7100)
  const sidecars = hosts.map(startSidecar)
  await start(cluster, { host: '127.0.0.1', port: 7100 })
  await quietTime(cluster, 5000, 'a quiet time above the timeout of the sidecars')
  await sendingThrough(cluster, 'a restart of each sidecar', async () => {
    for (const [i, sidecar] of sidecars.entries()) {
      sidecar.kill('SIGKILL')
      await delay(1000)
      startSidecar(hosts[i])
    }
  })
}

const crashBehindSidecar = async ({ nodes, until }) => {
  nodes.pop().kill('SIGKILL')
  await until('all see a killed process, although its sidecar accepts connections', () => isWhole(nodes))
}

export const sidecarScenarios = [behindSidecars, randomFaults, crashBehindSidecar]
