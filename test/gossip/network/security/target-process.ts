// Runs a node in its own process, and answers every IPC message with a `Report`.
import { merge } from 'rxjs'
import { createGossip, type GossipOptions, nssocketTransport, type Transport } from '../../../../src/gossip/index.js'

export interface Report {
  readonly port: number
  /** The live peers that have published a value. */
  readonly peers: readonly string[]
  /** The `kind` of every membership event, update and diagnostic so far. */
  readonly events: readonly string[]
  /** The frames that the node has sent on each connection, in base64. */
  readonly sent: readonly (readonly string[])[]
}

const [options = ''] = process.argv.slice(2)
const events: string[] = []
const sent: string[][] = []

const inner = nssocketTransport()
const listen: Transport['listen'] = (sessions, bind) => {
  const open: typeof sessions.open = (connection) => {
    const frames: string[] = []
    sent.push(frames)
    const write: typeof connection.write = (frame) => {
      frames.push(Buffer.from(frame).toString('base64'))
      connection.write(frame)
    }
    return sessions.open({ ...connection, write })
  }
  return inner.listen({ ...sessions, open }, bind)
}
const gossip = createGossip(JSON.parse(options) as GossipOptions, { transport: { ...inner, listen } })
merge(gossip.membership$, gossip.updates$, gossip.diagnostics$).subscribe(({ kind }) => events.push(kind))
await gossip.start()
gossip.set('owner', 'me')

process.on('disconnect', () => process.exit())
process.on('message', () => {
  const live = [...gossip.peers.values()].filter(
    ({ name, status }) => status === 'alive' && gossip.value(name, 'owner') === 'me',
  )
  const report: Report = { port: gossip.address.port, peers: live.map(({ name }) => name).sort(), events, sent }
  process.send?.(report)
})
