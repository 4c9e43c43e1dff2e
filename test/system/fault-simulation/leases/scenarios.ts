import type { Dice } from '../simulation/dice.js'
import { smallMessages } from '../simulation/families.js'
import { type Action, type FaultSimulation, forcedBatching } from '../simulation/simulation.js'

/** A tiny simulation for a rule that matters only if many conditions meet. It fixes those, and draws the roles, times and sizes. */
type Scenario = (dice: Dice) => Pick<FaultSimulation, 'nodes' | 'seeds' | 'options' | 'leases' | 'actions' | 'endsMs'>

/**
 * A writer batches its renewals while its only reader is paused and has no credit. Then it leaves, with a map that does not fit into its
 * goodbye. No process replaces it, so each lease whose deletion is missing runs out on the reader.
 */
export const leaveAfterBatches: Scenario = (dice) => {
  const nodes = ['n1', 'n2']
  const [reader, writer] = dice.some(nodes, 2) as [string, string]
  const windowBytes = dice.one([300, 600])
  // The checker demands the last writes only after `membersKnown$`, which takes 3 s in a new cluster.
  const pauseMs = dice.between(3500, 4500)
  const leaveMs = pauseMs + dice.between(1500, 4000)
  const resumeMs = leaveMs + dice.magnitude(10, 3000)
  return {
    nodes,
    seeds: ['n1'],
    options: {
      ...smallMessages(1024),
      ...forcedBatching,
      initialWindowBytes: windowBytes,
      maxWindowBytes: windowBytes,
    },
    leases: {
      jobsEach: dice.between(1, 2),
      lifetimesMs: [3000, dice.between(3000, 5000)],
      // Their tombstones need more than one message, but fewer than a leaving node may send.
      bulk: { host: writer, leases: dice.between(10, 16) },
      bulkValueBytes: dice.between(4, 40),
    },
    actions: [
      { atMs: pauseMs, kind: 'pause', node: reader },
      { atMs: leaveMs, kind: 'leave', node: writer },
      { atMs: resumeMs, kind: 'resume', node: reader },
    ],
    endsMs: resumeMs + 5000,
  }
}

/** A node loses its links to all peers but one. Its rounds meet that peer too seldom for leases that the fifth law only just covers. */
export const oneLinkLeft: Scenario = (dice) => {
  const nodes = ['n1', 'n2', 'n3', 'n4']
  const [from, ...unreachable] = dice.some(nodes, 3) as [string, ...string[]]
  const startMs = dice.between(1500, 3000)
  return {
    nodes,
    seeds: ['n1'],
    options: dice.chance(0.5) ? forcedBatching : {},
    leases: { jobsEach: 1, lifetimesMs: [3000], bulk: undefined },
    actions: unreachable
      .map((to): Action => ({ atMs: startMs + dice.magnitude(1, 1000), kind: 'cut', from, to }))
      .sort((a, b) => a.atMs - b.atMs),
    endsMs: startMs + dice.between(4000, 7000),
  }
}
