// Rotates the key of 100 nodes on real sockets, with 50 writes a second. After `npm run build`:
//
//   node bench/security/rotation.mjs [tcp|udp] [processes]
//
// By default the nodes are spread over one process for each core.
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { availableParallelism } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { URL } from 'node:url'

const [protocol = 'tcp', processes = availableParallelism()] = process.argv.slice(2)
const writeIntervalMs = 20
const [oldKey, newKey] = [randomBytes(32).toString('base64'), randomBytes(32).toString('base64')]
const allHosts = Array.from({ length: 100 }, (_, i) => `127.0.6.${i + 1}`)
const children = Array.from({ length: Number(processes) }, (_, index) => {
  const hosts = allHosts.filter((_host, i) => i % processes === index)
  const setup = JSON.stringify({ protocol, allHosts, hosts, key: oldKey })
  return fork(new URL('rotating-nodes.mjs', import.meta.url), [setup])
})

const tell = (i, command) => children[i % children.length].send({ host: allHosts[i], ...command })

/** Resolves to all problems so far, once the condition holds for every node. */
const until = async (condition) => {
  for (const child of children) child.send({ condition })
  return (await Promise.all(children.map((child) => once(child, 'message')))).flatMap(([problems]) => problems)
}

await until('joined')
await delay(3000)
for (const [step, keys] of [[oldKey, newKey], [newKey, oldKey], [newKey]].entries()) {
  await until('sameKeys')
  const startMs = Date.now()
  for (const i of allHosts.keys()) {
    await delay(Math.max(0, startMs + writeIntervalMs * i - Date.now()))
    tell(i, { keys })
    tell(allHosts.length - 1 - i, { step })
  }
}
const lastWriteMs = Date.now()
const problems = await until('agreed')
console.log(`all nodes agree ${Date.now() - lastWriteMs} ms after the last write; failures and diagnostics:`, problems)
for (const child of children) child.disconnect()
