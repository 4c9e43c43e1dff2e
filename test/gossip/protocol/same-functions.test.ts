import * as exported from 'grapevine-rx/protocol'
import { asyncScheduler, NEVER } from 'rxjs'
import { phiEvaluations } from '../../../src/gossip/core/failure-detection/phi-evaluations.js'
import { GossipNode } from '../../../src/gossip/core/node.js'
import { incomingDeltas } from '../../../src/gossip/core/replication/incoming-deltas.js'
import { gossipRounds } from '../../../src/gossip/core/rounds/gossip-rounds.js'
import { heartbeatTicks } from '../../../src/gossip/core/replication/heartbeat-ticks.js'
import { seededRandom } from '../../../src/lib/random.js'
import { jsonSizes } from '../../../src/gossip/network/wire/peer-state.js'
import { senderOf } from '../core/support/scene.js'
import { at, testSettings } from '../core/support/settings.js'

/** Returns the real module with each function wrapped in a spy. */
function watched(path: string): object {
  const functions = Object.entries(jest.requireActual<Record<string, () => unknown>>(path))
  return Object.fromEntries(functions.map(([name, real]) => [name, jest.fn(real)]))
}

jest.mock('../../../src/gossip/core/rounds/gossip-rounds.js', () =>
  watched('../../../src/gossip/core/rounds/gossip-rounds.js'),
)
jest.mock('../../../src/gossip/core/replication/heartbeat-ticks.js', () =>
  watched('../../../src/gossip/core/replication/heartbeat-ticks.js'),
)
jest.mock('../../../src/gossip/core/replication/incoming-deltas.js', () =>
  watched('../../../src/gossip/core/replication/incoming-deltas.js'),
)
jest.mock('../../../src/gossip/core/failure-detection/phi-evaluations.js', () =>
  watched('../../../src/gossip/core/failure-detection/phi-evaluations.js'),
)

test('`grapevine-rx/protocol` delegates to the same functions that a node runs', () => {
  const environment = { settings: testSettings, sizes: jsonSizes, random: seededRandom(1) }
  const { own } = new GossipNode(environment, { ...senderOf('me'), seeds: [] }, at(0))
  const state = exported.createNodeState({ cluster: 'test', port: 9000 }, asyncScheduler)
  const streams = [
    exported.gossipRounds({ prompts$: NEVER, initiators$: NEVER }, () => NEVER, state, asyncScheduler),
    exported.heartbeatTicks(state, asyncScheduler),
    exported.incomingDeltas(NEVER, state),
    exported.phiEvaluations(NEVER, state, asyncScheduler),
  ]
  for (const [i, run] of [gossipRounds, heartbeatTicks, incomingDeltas, phiEvaluations].entries()) {
    const { calls, results } = (run as jest.Mock).mock
    expect(calls).toHaveLength(2)
    expect(calls[0]).toContainEqual(expect.objectContaining({ own }))
    expect(results[1]?.value).toBe(streams[i])
  }
})
