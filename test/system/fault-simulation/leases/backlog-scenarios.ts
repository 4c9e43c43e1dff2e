import { smallMessages } from '../simulation/families.js'
import type { Action } from '../simulation/simulation.js'
import { pause } from './episodes.js'
import type { Scenario } from './scenarios.js'

const quickStart = { n1: { bootstrap: { aloneAfterMs: 100 } } }

/**
 * A writer's other values fill its link to a reader, so its renewals wait behind them. They come either in one burst,
 * or slightly faster than the link carries them until the end. A second reader may keep the writer from throttling.
 */
export const leasesBehindBacklog: Scenario = (dice) => {
  const nodes = dice.chance(0.7) ? ['n1', 'n2'] : ['n1', 'n2', 'n3']
  const [writer, reader] = dice.some(nodes, 2) as [string, string]
  const startMs = dice.between(2500, 3500)
  const bytesPerSecond = dice.magnitude(10_000, 20_000)
  const lengthMs = dice.between(4000, 10_000)
  const bytesPerMs = bytesPerSecond / 1000
  const filler = dice.chance(0.6)
    ? { keys: Math.round((lengthMs * bytesPerMs) / 520), intervalMs: 0 }
    : { keys: dice.between(15, 30), intervalMs: Math.round(350 / bytesPerMs) }
  return {
    nodes,
    seeds: ['n1'],
    options: { ...smallMessages(2048), initialWindowBytes: 2048 },
    own: quickStart,
    leases: {
      jobsEach: dice.between(1, 3),
      lifetimesMs: [3000, dice.between(3000, 6000)],
      bulk: undefined,
      maxWrites: dice.one([3, 50]),
      filler: { ...filler, host: writer, fromMs: startMs },
    },
    actions: nodes
      .filter((from) => from !== reader)
      .map((from) => ({ atMs: startMs, kind: 'link', from, to: reader, rule: { bytesPerSecond } })),
    endsMs: startMs + lengthMs + 3000,
  }
}

/** A writer crashes while a reader is paused, and isn't replaced. Another node may have its last writes. */
export const crashDuringPause: Scenario = (dice) => {
  const nodes = dice.chance(0.5) ? ['n1', 'n2'] : ['n1', 'n2', 'n3']
  const [writer, reader] = dice.some(nodes, 2) as [string, string]
  const pauseMs = dice.between(3000, 4000)
  const resumeMs = pauseMs + dice.between(1500, 3900)
  const crash: Action = { atMs: dice.between(pauseMs, resumeMs), kind: 'crash', node: writer }
  return {
    nodes,
    seeds: ['n1'],
    options: {},
    own: quickStart,
    leases: { jobsEach: 3, lifetimesMs: [3000, dice.between(9000, 14_000)], bulk: undefined, maxWrites: 3 },
    actions: [...pause(reader, pauseMs, resumeMs), crash].sort((a, b) => a.atMs - b.atMs),
    endsMs: resumeMs + 13_000,
  }
}
