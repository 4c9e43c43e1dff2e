// What encryption costs a cluster at rest. After `npm run build`:
//
//   npx tsx bench/security/main.ts [--nodes 5] [--processes 5] [--warm-up 60] [--seconds 120]
//
// All clusters run at the same time, so whatever else the machine does affects all of them.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { generateKey } from '../../src/network/security/key.js'
import { makeAuthority } from '../../test/network/security/certificates.js'

type Usage = Record<'cpuMs' | 'messages' | 'bytes' | 'peers', number>

const flag = (value: number) => ({ type: 'string', default: String(value) }) as const
const { values } = parseArgs({
  options: { nodes: flag(5), processes: flag(5), 'warm-up': flag(60), seconds: flag(120) },
})
const [nodes, processes, seconds] = [Number(values.nodes), Number(values.processes), Number(values.seconds)]

const tls = await (await makeAuthority()).issue('node')
const variants = [
  ...['UDP', 'TCP'].flatMap((protocol) => [
    { protocol, name: 'plain' },
    { protocol, name: 'cipher calls only', isCipherOnly: true },
    { protocol, name: 'with a key', keys: [generateKey()] },
  ]),
  // One thread cannot do the handshakes of many nodes in time.
  ...(nodes === processes ? [{ protocol: 'TCP', name: 'with certificates', tls }] : []),
]

const measure = async (variant: (typeof variants)[number], port: number) => {
  const allHosts = Array.from({ length: nodes }, (_, i) => `127.0.3.${i + 1}`)
  const children = Array.from({ length: processes }, (_, index) => {
    const hosts = allHosts.filter((_host, i) => i % processes === index)
    const setup = JSON.stringify({ ...variant, hosts, port, seeds: [`127.0.3.1:${port}`] })
    return fork(new URL('nodes.mjs', import.meta.url), [setup], { execArgv: [] })
  })
  for (const child of children) while ((await usageOf(child)).peers < nodes - 1) await delay(1000)
  await delay(Number(values['warm-up']) * 1000)
  const before = await Promise.all(children.map(usageOf))
  await delay(seconds * 1000)
  const after = await Promise.all(children.map(usageOf))
  for (const child of children) child.disconnect()
  const used = (what: keyof Usage): number => after.reduce((sum, usage, i) => sum + usage[what] - before[i]![what], 0)
  return { ...variant, cpuMs: used('cpuMs') / nodes / seconds, bytes: used('bytes') / used('messages') }
}

const usageOf = async (child: ChildProcess): Promise<Usage> => {
  child.send('usage')
  return (await once(child, 'message'))[0] as Usage
}

const change = (value: number, plain: number): string =>
  `${value < plain ? '' : '+'}${((value / plain - 1) * 100).toFixed(0)} %`

const results = await Promise.all(variants.map((variant, i) => measure(variant, 7300 + i)))
for (const result of results) {
  const { protocol, name, cpuMs, bytes } = result
  const plain = results.find((other) => other.protocol === protocol)!
  const cpu = `${cpuMs.toFixed(3)} ms of CPU per node-second (${change(cpuMs, plain.cpuMs)})`
  const size = 'tls' in result ? '' : `, ${bytes.toFixed(0)} bytes per message (${change(bytes, plain.bytes)})`
  console.log(`${protocol} ${name.padEnd(18)} ${cpu}${size}`)
}
