// One process with one node of a cluster on loopback. Arguments: its host, and the port that all nodes use.
import { createGossip } from 'grapevine-rx'

const [host, port] = process.argv.slice(2)
const gossip = createGossip({ cluster: 'idle', host, port: Number(port), seeds: [`127.0.1.1:${port}`] })
await gossip.start()
