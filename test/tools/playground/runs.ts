import * as fc from 'fast-check'
import {
  type Action,
  type Command,
  limits,
  namesOf,
  nodeCommands,
  type Run,
} from '../../../docs/site/playground/run/run.js'
import { after, firstSituation, isPossible } from '../../../docs/site/playground/run/situation.js'

const commandsFor = (names: readonly string[]): fc.Arbitrary<Command> => {
  const node = fc.constantFrom(...names)
  return fc.oneof(
    { weight: 8, arbitrary: fc.record({ kind: fc.constantFrom(...nodeCommands), node }) },
    fc.record({ kind: fc.constant('cut' as const), node, other: node }),
    fc.record({ kind: fc.constant('split' as const), size: fc.integer({ min: 1, max: names.length - 1 }) }),
    fc.record({ kind: fc.constant('heal' as const) }),
    fc.record({ kind: fc.constant('loss' as const), percent: fc.nat(limits.maxLossPercent) }),
    fc.record({ kind: fc.constant('latency' as const), ms: fc.nat(limits.maxLatencyMs) }),
  )
}

/** Generates any run that a visitor could create with the playground's buttons. */
export const runs: fc.Arbitrary<Run> = fc.integer({ min: limits.minNodes, max: limits.maxNodes }).chain((nodeCount) => {
  const names = namesOf({ nodeCount })
  const step = fc.record({ command: commandsFor(names), restMs: fc.oneof(fc.nat(100), fc.nat(5000)) })
  // Only the smallest cluster gets a job, because a job makes a run several times slower to simulate.
  const hasJob = nodeCount === limits.minNodes ? fc.boolean() : fc.constant(false)
  const steps = fc.array(step, { maxLength: 40, size: 'max' })
  return fc
    .record({ seed: fc.nat(limits.maxSeed), hasJob, watched: fc.constantFrom(...names), steps })
    .map(({ seed, hasJob, watched, steps }) => {
      const actions: Action[] = []
      let situation = firstSituation({ nodeCount })
      let atMs = 0
      for (const { command, restMs } of steps) {
        if (!isPossible(situation, command)) continue
        situation = after(situation, command)
        actions.push({ ...command, atMs })
        atMs += restMs
      }
      return { seed, nodeCount, hasJob, watched, actions, endMs: atMs }
    })
})
