// first-program.mjs
import { createGossip } from 'grapevine-rx'
import { filter } from 'rxjs'

const name = process.argv[2]
const gossip = createGossip({ cluster: 'demo', name, port: '7820-7829', seeds: '127.0.0.1:7820-7829' })

const sets$ = gossip.updates$.pipe(filter((update) => update.kind === 'set'))
const expiries$ = gossip.updates$.pipe(filter((update) => update.kind === 'expired'))
sets$.subscribe(({ peer, key, value }) => console.log(`${peer} set ${key} to ${value}`))
expiries$.subscribe(({ peer, key }) => console.log(`${peer}'s ${key} expired`))
gossip.peers$.subscribe((peers) => peers.forEach(({ status }, peer) => console.log(`${peer}: ${status}`)))
gossip.failures$.subscribe(({ peer }) => console.log(`${peer} has failed`))

gossip.set('mood', 'happy')
gossip.set('activity', 'typing', Date.now() + 5000) // expires in five seconds
await gossip.start()
