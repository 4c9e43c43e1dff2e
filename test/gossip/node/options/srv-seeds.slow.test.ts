// Uses real nodes with dnsmasq as their name server. `npm run test:hosts` also covers the system's name servers.
import { filter, firstValueFrom } from 'rxjs'
import { runProgram } from '../../../../src/tools/cli/program.js'
import { createGossip, type Gossip, type GossipOptions } from '../../../../src/gossip/index.js'
import { lookUpSrv } from '../../../../src/gossip/node/peering/seed-lookup.js'
import { reservePorts } from '../../../support/ports.js'
import { type RunningProcess, startProcess } from '../../../support/processes.js'

let dnsPort: number
let ports: [number, number, number]
let seeds: string
let dnsmasq: RunningProcess | undefined
const nodes: Gossip[] = []

beforeEach(async () => {
  dnsPort = await reservePorts()
  ports = [dnsPort + 1, dnsPort + 2, dnsPort + 3]
  seeds = `srv://127.0.0.1:${dnsPort}/orders.test`
})
afterEach(() => Promise.all([stopDnsmasq(), ...nodes.splice(0).map((node) => node.stop())]))

const stopDnsmasq = async (): Promise<void> => {
  await dnsmasq?.end('SIGKILL')
  dnsmasq = undefined
}

/** Restarts dnsmasq with these records for the `test` domain. No other name server can resolve `host.test`. */
const serve = async (records: readonly string[]): Promise<void> => {
  await stopDnsmasq()
  const place = [`port=${dnsPort}`, 'listen-address=127.0.0.1', 'bind-interfaces', 'local=/test/']
  const alone = ['no-daemon', 'conf-file=/dev/null', 'no-resolv', 'no-hosts']
  const flags = [...place, ...alone, 'host-record=host.test,127.0.0.1', ...records].map((flag) => `--${flag}`)
  dnsmasq = startProcess('dnsmasq', flags, { env: { PATH: `${process.env['PATH'] ?? ''}:/usr/sbin` } })
  await dnsmasq.prints('started').catch((cause: unknown) => {
    throw new Error('this test needs dnsmasq (Debian: apt install dnsmasq-base)', { cause })
  })
}

const srv = (port: number, host = 'host.test'): string => `srv-host=orders.test,${host},${port}`

const start = async (port: number, options: Partial<GossipOptions> = {}) => {
  const node = createGossip({ cluster: 'shop', name: `node-${ports.indexOf(port)}`, port, seeds, ...options })
  nodes.push(node)
  const problem = firstValueFrom(node.diagnostics$.pipe(filter(({ kind }) => kind === 'seeds')), {
    defaultValue: undefined,
  }).then((diagnostic) => diagnostic?.message)
  const contact = firstValueFrom(node.rounds$.pipe(filter(() => node.stats.exchanges.unreachable > 0)), {
    defaultValue: undefined,
  })
  await node.start()
  return { node, problem, contact }
}

const untilPeers = (node: Gossip, count: number) =>
  firstValueFrom(node.peers$.pipe(filter(({ size }) => size === count)))

describe('lookUpSrv', () => {
  const lookUp = async (name: string, signal = new AbortController().signal) =>
    [...(await lookUpSrv({ name, server: `127.0.0.1:${dnsPort}` }, signal))].sort()

  test('returns targets of every priority, follows CNAMEs, supports IPv6 and skips targets without an address', async () => {
    await serve([
      `${srv(1)},20,0`,
      `${srv(2, 'six.test')},10,5`,
      srv(3, 'unknown.test'),
      'host-record=six.test,fd00::6',
      'cname=alias.test,orders.test',
    ])
    expect(await lookUp('orders.test')).toEqual(['127.0.0.1:1', '[fd00::6]:2'])
    expect(await lookUp('alias.test')).toEqual(['127.0.0.1:1', '[fd00::6]:2'])
  })

  test("returns all 100 records even though they don't fit in one datagram", async () => {
    await serve(Array.from({ length: 100 }, (_, i) => srv(9000 + i)))
    expect(await lookUp('orders.test')).toHaveLength(100)
  })

  test('returns nothing for an unknown name, a name without SRV records, or a service marked unavailable', async () => {
    await serve(['srv-host=absent.test'])
    expect(await Promise.all(['orders.test', 'host.test', 'absent.test'].map((name) => lookUp(name)))).toEqual([
      [],
      [],
      [],
    ])
  })

  test('rejects if the server refuses the query for the name or for every target', async () => {
    await serve([srv(2, 'host.elsewhere')])
    await expect(lookUp('orders.elsewhere')).rejects.toThrow('querySrv EREFUSED')
    await expect(lookUp('orders.test')).rejects.toThrow('queryA EREFUSED')
  })

  test('leaves a target that the server refuses to the system resolver, and keeps the others', async () => {
    await serve([srv(1), srv(2, 'host.elsewhere')])
    expect(await lookUp('orders.test')).toEqual(['127.0.0.1:1', 'host.elsewhere:2'])
  })

  test("rejects when its signal aborts, even if the server isn't responding", async () => {
    await serve([])
    dnsmasq?.kill('SIGSTOP')
    const waiting = new AbortController()
    const lookup = lookUp('orders.test', waiting.signal)
    waiting.abort()
    await expect(lookup).rejects.toThrow('ECANCELLED')
  })
})

test('if nodes start before their SRV records exist, they report the empty lookup and later form a single cluster', async () => {
  await serve([])
  const started = await Promise.all(ports.map((port) => start(port)))
  for (const { node, problem } of started) {
    expect(await problem).toBe('the SRV lookup of orders.test returned no addresses; still waiting for seeds')
    expect(node.status).toBe('joining')
  }
  await serve(ports.map((port) => srv(port)))
  const peersAtJoin = started.map(({ node }) => node.joined().then(() => node.peers.size))
  expect(await Promise.all(peersAtJoin)).toEqual([2, 2, 2])
})

test('a node reports a name server outage, and joins using the last SRV records it got', async () => {
  await serve([srv(ports[0])])
  const { node, problem, contact } = await start(ports[1])
  await contact
  await stopDnsmasq()
  expect(await problem).toMatch(/^the SRV lookup of orders.test failed: query.*; keeping the previous seeds$/)
  await start(ports[0], { seeds: [] })
  await Promise.all([node.joined(), untilPeers(node, 1)])
})

test("the CLI's --seed accepts an SRV name, and explains the problem if it has no records", async () => {
  await Promise.all([serve([srv(ports[0]), srv(ports[1])]), start(ports[0], { seeds: [] })])
  const run = async (seed: string): Promise<string> => {
    let text = ''
    const output = {
      write: (more: string) => {
        text += more
      },
    }
    const environment = { version: '1', stdout: output, stderr: output, signal: new AbortController().signal }
    return `${await runProgram(['owner', 'job', '-c', 'shop', '-s', seed], environment)} ${text}`
  }
  expect(await run(seeds)).toBe('0 node-0\n')
  expect(await run(seeds.replace('orders', 'typo'))).toMatch(
    /^1 .* typo.test returned no addresses; check that the DNS name is fully qualified/,
  )
})
