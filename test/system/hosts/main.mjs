// Usage: npm run test:hosts [-- --dns-outage SECONDS] [--only gossip,sidecars] [--seed NUMBER]
// Runs clusters of up to five processes on separate hosts, and subjects them to real network faults.
import { performance } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { seededRandom } from 'grapevine-rx/testing'
import { HostProcess } from './host-process.mjs'
import { messageScenarios, relayScenarios, sidecarScenarios } from './message-scenarios.mjs'
import { checkRequirements, Network } from './network.mjs'
import { pairScenarios } from './pair-scenarios.mjs'
import { scenarios, srvScenarios, switchScenarios } from './scenarios.mjs'

const suites = {
  gossip: scenarios,
  messages: messageScenarios,
  pair: pairScenarios,
  relay: relayScenarios,
  srv: srvScenarios,
  sidecars: sidecarScenarios,
  switch: switchScenarios,
}

const { values } = parseArgs({
  options: {
    'dns-outage': { type: 'string', default: '15' },
    only: { type: 'string', default: Object.keys(suites).join() },
    seed: { type: 'string', default: '1' },
  },
})

/** Creates the network and helpers for a suite's scenarios. Everything is cleaned up when this process exits. */
const clusterOver = (suite) => {
  const network = new Network(suite, 5)
  const processes = []
  const nodes = []
  process.on('exit', () => {
    for (const child of processes) child.kill('SIGKILL')
    network.remove()
  })
  const timed = async (what, work) => {
    const startMs = performance.now()
    await work()
    console.log(`${suite.padEnd(12)} ${((performance.now() - startMs) / 1000).toFixed(1).padStart(6)} s  ${what}`)
  }
  const waitFor = async (what, holds, withinMs = 30_000) => {
    for (const endMs = performance.now() + withinMs; !(await holds()); await delay(20)) {
      if (performance.now() > endMs) throw new Error(`${suite}: not within ${withinMs / 1000} s: ${what}`)
    }
  }
  return {
    network,
    hosts: network.hosts,
    nodes,
    dnsOutageMs: Number(values['dns-outage']) * 1000,
    random: seededRandom(Number(values.seed)),
    waitFor,
    spawn: (host, options) => {
      processes.push(new HostProcess(host, options))
      return processes.at(-1)
    },
    until: (what, holds, withinMs) => timed(what, () => waitFor(what, holds, withinMs)),
    withoutProblems: (what, work) =>
      timed(`no failure, restart or refusal: ${what}`, async () => {
        for (const node of nodes) node.problems.length = 0
        await work()
        const problems = nodes.flatMap((node) => node.problems)
        if (problems.length > 0) throw new Error(`${suite}: ${what}: ${problems.join(', ')}`)
      }),
  }
}

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))
try {
  checkRequirements()
  const clusters = values.only.split(',').map((suite) => {
    if (!Object.hasOwn(suites, suite)) throw new Error(`--only takes ${Object.keys(suites).join(', ')}, not "${suite}"`)
    return { cluster: clusterOver(suite), steps: suites[suite] }
  })
  await Promise.all(
    clusters.map(async ({ cluster, steps }) => {
      for (const step of steps) await step(cluster)
    }),
  )
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
}
process.exit()
