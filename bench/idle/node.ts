// A process with one node. It sends a report when it listens, and in answer to each message.
import type { GossipOptions } from '../../src/index.js'
import { loadLibrary, type Variant } from '../lib/systems.js'

export interface NodeSetup extends Variant {
  readonly options?: Partial<GossipOptions>
}

export interface NodeReport {
  readonly port: number
  readonly livePeers: number
}

const setup = JSON.parse(process.argv[2]!) as NodeSetup
const gossip = loadLibrary(setup)({ cluster: 'bench', ...setup.options })
await gossip.start()

const report = (): void => {
  const livePeers = [...gossip.peers.values()].filter(({ status }) => status === 'alive').length
  process.send!({ port: gossip.address.port, livePeers } satisfies NodeReport)
}
process.on('message', report).on('disconnect', () => process.exit())
report()
