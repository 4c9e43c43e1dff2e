import { memoryNetwork } from '../../../src/testing/memory-network.js'
import { transportConformance, type TransportHarness } from '../../../src/testing/index.js'
import { generateKey } from '../../../src/network/security/key.js'
import { nssocketTransport } from '../../../src/network/transport/tcp/transport.js'
import { udpTransport } from '../../../src/network/transport/udp/transport.js'

const common: Omit<TransportHarness, 'create'> = {
  // Some checks use a port again after closing it. No other test binds this address, which only Linux has.
  bind: { host: process.platform === 'linux' ? '127.0.31.1' : '127.0.0.1', port: 0 },
  bindIpv6: { host: '::1', port: 0 },
  bindName: { host: 'localhost', port: 0 },
}
const passing = memoryNetwork()
const encoding = memoryNetwork({ encode: true, latencyMs: 2 })

const datagrams = { ...common, maxMessageBytes: 60_000 }
const plain = { ...datagrams, noticesUnreachable: false }

const keys = [generateKey()]

const harnesses: readonly (readonly [string, TransportHarness])[] = [
  ['nssocket', { ...common, create: () => nssocketTransport() }],
  ['UDP', { ...datagrams, create: () => udpTransport() }],
  ['UDP that knows no refusals', { ...plain, create: () => udpTransport({ refusalWaitMs: 0 }) }],
  ['nssocket with a key', { ...common, keys, create: () => nssocketTransport() }],
  ['UDP with a key', { ...datagrams, keys, create: () => udpTransport() }],
  ['memory network with a key', { ...common, keys, create: () => encoding.transport() }],
  ['memory network', { ...common, create: () => passing.transport() }],
  ['memory network that encodes, with latency', { ...common, create: () => encoding.transport() }],
]

describe.each(harnesses)('%s', (_name, harness) => {
  for (const { name, run } of transportConformance(harness)) test(name, run)
})
