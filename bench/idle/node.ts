// A child process that runs one node. It sends a report once it's listening, and in reply to each message. If the
// message is a number, it first publishes that number. To `'arrivals'`, it replies with the time at which each number
// arrived.
import type { GossipOptions } from '../../src/gossip/index.js'
import { loadLibrary, type Variant } from '../lib/systems.js'

export interface NodeSetup extends Variant {
  readonly options?: Partial<GossipOptions>
}

export interface NodeReport {
  readonly port: number
  readonly livePeers: number
  /** The highest number that any peer has written. */
  readonly lastValue: number
}

const setup = JSON.parse(process.argv[2]!) as NodeSetup
const gossip = loadLibrary(setup)({ cluster: 'bench', ...setup.options })
await gossip.start()

let lastValue = 0
const arrivalsMs: number[] = []
gossip.updates$.subscribe(({ value = 0 }) => {
  lastValue = Math.max(lastValue, Number(value))
  arrivalsMs[Number(value)] = performance.timeOrigin + performance.now()
})

const report = (): void => {
  const livePeers = [...gossip.peers.values()].filter(({ status }) => status === 'alive').length
  process.send!({ port: gossip.address.port, livePeers, lastValue } satisfies NodeReport)
}
process.on('message', (message) => {
  if (typeof message === 'number') gossip.set('load', message)
  if (message === 'arrivals') process.send!(arrivalsMs)
  else report()
})
process.on('disconnect', () => process.exit())
report()
