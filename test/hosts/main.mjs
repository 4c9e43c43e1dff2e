// npm run test:hosts [-- --dns-outage SECONDS]
// A cluster of five processes on five hosts goes through the faults of real networks, over TCP and over UDP.
import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { HostProcess } from './host-process.mjs'
import { checkRequirements, Network } from './network.mjs'
import { scenarios } from './scenarios.mjs'

const { values } = parseArgs({ options: { 'dns-outage': { type: 'string', default: '15' } } })

/** What the scenarios work with. Everything that it creates ends with this process. */
const clusterOver = (transport) => {
  const network = new Network(transport, 5)
  const processes = []
  const nodes = []
  process.on('exit', () => {
    for (const child of processes) child.kill('SIGKILL')
    network.remove()
  })
  const timed = async (what, work) => {
    const startMs = performance.now()
    await work()
    console.log(`${transport} ${((performance.now() - startMs) / 1000).toFixed(1).padStart(6)} s  ${what}`)
  }
  const waitFor = async (what, holds, withinMs = 30_000) => {
    for (const endMs = performance.now() + withinMs; !holds(); await delay(20)) {
      if (performance.now() > endMs) throw new Error(`${transport}: not within ${withinMs / 1000} s: ${what}`)
    }
  }
  return {
    network,
    hosts: network.hosts,
    nodes,
    dnsOutageMs: Number(values['dns-outage']) * 1000,
    waitFor,
    spawn: (host, options) => {
      processes.push(new HostProcess(host, transport, options))
      return processes.at(-1)
    },
    until: (what, holds, withinMs) => timed(what, () => waitFor(what, holds, withinMs)),
    survives: (what, work) =>
      timed(`no false failure and no refusal: ${what}`, async () => {
        for (const node of nodes) node.problems.length = 0
        await work()
        const problems = nodes.flatMap((node) => node.problems)
        if (problems.length > 0) throw new Error(`${transport}: ${what}: ${problems.join(', ')}`)
      }),
  }
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
try {
  checkRequirements()
  await Promise.all(
    ['tcp', 'udp'].map(clusterOver).map(async (cluster) => {
      for (const scenario of scenarios) await scenario(cluster)
    }),
  )
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
}
process.exit()
