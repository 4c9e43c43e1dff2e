// first-program.mjs
import { createGossip } from 'grapevine-rx'

const name = process.argv[2]
const gossip = createGossip({ cluster: 'demo', name, port: '7820-7829', seeds: '127.0.0.1:7820-7829' })

gossip.updates$.subscribe(({ peer, key, value }) => console.log(`${peer} set ${key} to ${value}`))
gossip.peers$.subscribe((peers) => peers.forEach(({ status }, peer) => console.log(`${peer}: ${status}`)))
gossip.failures$.subscribe(({ peer }) => console.log(`${peer} has failed`))

gossip.set('mood', 'happy')
await gossip.start()
