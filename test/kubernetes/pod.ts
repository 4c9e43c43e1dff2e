// The process of a pod. It prints what it sees as JSON lines, and leaves on SIGTERM.
import { combineLatest } from 'rxjs'
import { podsOf } from '../../examples/kubernetes/endpoint-slices.js'
import { createGossip } from '../../src/index.js'

const gossip = createGossip({
  cluster: 'orders',
  name: process.env['GOSSIP_NAME'],
  host: '0.0.0.0',
  port: 9000,
  advertise: process.env['GOSSIP_ADVERTISE'],
  encryptionKeys: ['plain'],
  seeds: podsOf('orders-gossip'),
})
const print = (line: object): void => console.log(JSON.stringify(line))

gossip.diagnostics$.subscribe(({ kind, message }) => kind === 'seeds' && print({ problem: message }))
combineLatest([gossip.status$, gossip.peers$]).subscribe(([{ kind }, peers]) =>
  print({ status: kind, alive: [...peers.values()].filter(({ status }) => status === 'alive').length }),
)
process.once('SIGTERM', () => void gossip.leave())
await gossip.start()
