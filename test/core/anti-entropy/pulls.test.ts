import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { MessageBudget } from '../../../src/core/state/digests/message-budget.js'
import { Pulls } from '../../../src/core/replication/pulls.js'
import { senderOf } from '../../../src/core/state/maps/peer-state.js'
import { Parts } from '../support/context.js'
import { delta } from '../support/make.js'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

test('a node releases the connection of a source of pulls that is gone, when it gets a new source', async () => {
  const parts = new Parts()
  const { context, peers, own } = parts
  const pulls = new Pulls(context, peers, new MessageBudget(context, own), () => 0)
  const offer = (name: string): WeakRef<object> => {
    const reply = (): void => undefined
    pulls.offered(delta({ name, senderMaxVersion: 1 }), senderOf(parts.meet(name)), { from: name, reply })
    return new WeakRef(reply)
  }
  const connections = [offer('gone')]
  peers.remove('gone')
  pulls.send()
  connections.push(offer('new'))
  await new Promise(setImmediate) // until then the references count
  collectGarbage()
  expect(connections.map((connection) => connection.deref() !== undefined)).toEqual([false, true])
  expect(pulls.underWay).toEqual(['new'])
})
