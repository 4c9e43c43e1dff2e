// Each scenario reuses the cluster from the previous one.
import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'

export const isWhole = (nodes) => nodes.every(({ alive }) => alive.length === nodes.length - 1)
const halves = (list) => [list.slice(0, 2), list.slice(2)]
const isSplit = (nodes) => halves(nodes).every(isWhole)

const splitAtStart = async ({ network, hosts, nodes, spawn, until }) => {
  for (const group of halves(hosts)) for (const host of group) network.setNames(host, group)
  nodes.push(...hosts.map((host) => spawn(host)))
  await until('two groups form, because DNS shows each host only a part', () => isSplit(nodes))
  for (const host of hosts) network.setNames(host, hosts)
  await until('they merge once DNS shows all hosts', () => isWhole(nodes), 10_000)
}

const dnsOutage = async ({ network, hosts, nodes, until, withoutProblems, dnsOutageMs }) => {
  // A node resolves a peer's name shortly after discovering it. Wait for that, or there would be no cached address to
  // fall back on.
  const hasResolvedPeers = (node) => node.hosts.every((name) => node.resolvedNames.includes(name))
  await until('each node resolves the names of its peers', () => nodes.every(hasResolvedPeers))
  for (const host of hosts) network.removeNames(host)
  await withoutProblems('a silent name server', () => delay(dnsOutageMs))
  for (const host of hosts) network.setNames(host, hosts)
}

const badLinks = async ({ network, hosts, withoutProblems }) => {
  for (const host of hosts) network.lose(host, 20)
  await withoutProblems('20 % packet loss', () => delay(15_000))
  network.heal()
  network.cut(hosts[0], [hosts[1]])
  await withoutProblems('a link that works in one direction only', () => delay(10_000))
  network.heal()
}

const pause = ({ nodes, withoutProblems }) =>
  withoutProblems('a process that pauses for 2 s', async () => {
    nodes[4].kill('SIGSTOP')
    await delay(2000)
    nodes[4].kill('SIGCONT')
    await delay(4000)
  })

const crash = async ({ hosts, nodes, spawn, until }) => {
  nodes.pop().kill('SIGKILL')
  await until('all see a killed process', () => isWhole(nodes), 15_000)
  nodes.push(spawn(hosts[4]))
  await until('all see its successor', () => isWhole(nodes), 15_000)
}

const duplicateName = ({ hosts, spawn, withoutProblems, waitFor }) =>
  withoutProblems('a second process under a live name, which does not start', async () => {
    const copy = spawn(hosts[1], { name: 'h1', port: 7001, advertise: undefined })
    await waitFor('its start fails', () => copy.startError === 'NameConflictError' && copy.hasExited)
  })

const frozenAndReplaced = async ({ hosts, nodes, spawn, until }) => {
  const frozen = nodes.pop()
  frozen.kill('SIGSTOP')
  const others = [...nodes]
  nodes.push(spawn(hosts[4], { port: 7001, advertise: undefined }))
  const isReplaced = () => isWhole(nodes) && others.every((node) => node.hosts.includes(hosts[4].ip))
  await until('a replacement takes over the name of a frozen process', isReplaced)
  frozen.kill('SIGCONT')
  await until('the frozen process resumes and stops', () => frozen.hasExited && isReplaced())
}

const partition = async ({ network, hosts, nodes, until }) => {
  const [first, second] = halves(hosts)
  for (const host of first) network.cut(host, second)
  for (const host of second) network.cut(host, first)
  await until('both sides of a partition notice it', () => isSplit(nodes))
  network.heal()
  await until('they find each other again', () => isWhole(nodes))
}

const lostContact = async ({ network, hosts, nodes, until }) => {
  const isInContact = ({ contact }) => contact?.isInContact === true
  for (const node of nodes) node.command({ watchesContact: true })
  await until('each node watches its contact, and has it', () => nodes.every(isInContact))
  const [small, large] = halves(nodes)
  const [smallHosts, largeHosts] = halves(hosts)
  const cutAt = Date.now()
  for (const host of smallHosts) network.cut(host, largeHosts)
  await until(
    'two hosts stop hearing the other three, which report them as failed',
    () => isWhole(large) && large.every(({ firstFailureAt }) => firstFailureAt !== undefined),
  )
  const failedAt = Math.min(...large.map(({ firstFailureAt }) => firstFailureAt))
  const marginMs = failedAt - Math.max(...small.map(({ contact }) => contact.at))
  if (small.some(isInContact) || !(marginMs >= 500))
    throw new Error(`the two hosts did not lose contact 500 ms before the first failure (margin: ${marginMs} ms)`)
  if (large.some(({ contact }) => contact.at > cutAt)) throw new Error('one of the three hosts lost contact')
  network.heal()
  await until(
    `they lost contact ${marginMs} ms earlier, and regain it`,
    () => isWhole(nodes) && nodes.every(isInContact),
  )
}

const keyRotation = ({ nodes, withoutProblems, waitFor }) =>
  withoutProblems('from plain to a key, to another key and back, with 50 writes a second', async () => {
    const first = randomBytes(32).toString('base64')
    const second = randomBytes(32).toString('base64')
    const stepsOf = (from, to) => [[from, to], [to, from], [to]]
    for (const node of nodes) node.command({ isWriting: true })
    for (const keys of [...stepsOf('plain', first), ...stepsOf(first, second), ...stepsOf(second, 'plain')]) {
      for (const [index, node] of nodes.entries()) {
        node.command({ keys })
        const switched = index + 1
        const sees = (one, i) => one.peersWithOtherKeys === (i < switched ? nodes.length - switched : switched)
        await waitFor('all report which peers have switched', () => nodes.every(sees))
      }
    }
    for (const node of nodes) node.command({ isWriting: false })
  })

const leaveWithoutDns = async ({ network, hosts, nodes, until }) => {
  for (const host of hosts) network.removeNames(host)
  await delay(3000)
  nodes[0].kill('SIGTERM')
  await until('a process exits after leave(), although the name server is silent', () => nodes[0].hasExited, 1000)
}

export const scenarios = [
  splitAtStart,
  dnsOutage,
  keyRotation,
  duplicateName,
  pause,
  badLinks,
  crash,
  partition,
  lostContact,
  frozenAndReplaced,
  leaveWithoutDns,
]

const foundThroughSrv = async ({ network, hosts, nodes, spawn, until }) => {
  const members = hosts.slice(0, 3)
  nodes.push(...members.map((host) => spawn(host, { seeds: 'srv:cluster.test', advertise: host.ip })))
  await until('each node reports that the name server is silent', () => nodes.every(({ lacksSeeds }) => lacksSeeds))
  if (nodes.some(({ hasJoined }) => hasJoined)) throw new Error('a node has bootstrapped a cluster without any seeds')
  network.startNameServer(members, 7000)
  await until(
    'they bootstrap one cluster through SRV records',
    () => isWhole(nodes) && nodes.every(({ hasJoined }) => hasJoined),
  )
}

export const srvScenarios = [foundThroughSrv]

/** Runs two workers per host, because workers on one host can still reach each other at the bridge's address. */
const switchRestart = async ({ network, hosts, nodes, spawn, until }) => {
  const machines = hosts.slice(0, 2)
  for (const host of machines) {
    network.addDockerBridge(host)
    network.setNames(host, machines)
    for (const port of [7000, 7001])
      nodes.push(spawn(host, { name: `${host.name}-${port}`, port, advertise: undefined }))
  }
  const isOnLan = (ip) => machines.some((host) => host.ip === ip)
  const isWholeOnLan = () => isWhole(nodes) && nodes.every((node) => node.hosts.every(isOnLan))
  await until('four workers form a cluster on two hosts that run Docker', isWholeOnLan)
  network.setSwitch('down')
  await until('the switch goes down, and each host loses the other', () => isSplit(nodes))
  await delay(6000) // the outage must last for another address check, which runs every 5 s
  network.setSwitch('up')
  await until("the switch is back, and every worker advertises its host's address", isWholeOnLan)
}

export const switchScenarios = [switchRestart]
