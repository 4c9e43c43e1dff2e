import { createServer } from 'node:http'
import { createGossip, shutDownOnSignal } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { reportStart } from './report-start.js'
import { nodeOptions, pool, store } from './settings.js'

const gossip = createGossip(nodeOptions)
const flags = createSharedMap(gossip, 'flags', { store })
createJobs(gossip, { store }).schedule('report', '0 3 * * *', () => undefined)
const server = createServer()
shutDownOnSignal(gossip, { server, cleanup: () => pool?.end() })

await gossip.start()
await gossip.ready()
flags.set('pid', process.pid)
await flags.replicated()
server.listen(0, '127.0.0.1', reportStart)
