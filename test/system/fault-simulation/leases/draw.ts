import { seededRandom } from '../../../../src/lib/random.js'
import { Dice } from '../simulation/dice.js'
import type { Action, FaultSimulation } from '../simulation/simulation.js'

/** The nodes know each other by then. */
const firstFaultMs = 2000

/**
 * A simulation in which every node holds leases, with default options and the faults that the fifth law names. A fifth of the seeds has
 * over 33 nodes, and another fifth lasts over two minutes. A fault of the network and one of the processes may overlap.
 */
export const drawLeaseSimulation = (seed: number): FaultSimulation => {
  const random = seededRandom(seed)
  for (let i = 0; i < 8; i++) random() // neighbouring seeds begin alike
  const dice = new Dice(random)
  const isLarge = seed % 5 === 3
  const isLong = seed % 5 === 4
  const nodes = Array.from(
    { length: isLarge ? dice.between(35, 42) : dice.between(4, isLong ? 7 : 12) },
    (_, i) => `n${i}`,
  )
  const endsMs = isLong ? dice.between(121_000, 130_000) : dice.between(12_000, isLarge ? 15_000 : 30_000)
  const leases = dice.one(isLarge || isLong ? [1, 1, 2] : [1, 3, 10])
  const stableNames = dice.chance(0.5)
  const zones = isLarge && dice.chance(0.3) ? Object.fromEntries(nodes.map((node, i) => [node, `z${i % 3}`])) : {}
  const actions = [
    ...oneAfterAnother([hang, hang, thirdHangs, crash, deploy], dice, nodes, endsMs),
    ...oneAfterAnother([cutLink], dice, nodes, endsMs),
    ...oneAfterAnother([loss], dice, nodes, endsMs),
  ].sort((a, b) => a.atMs - b.atMs)
  const encode = seed % 11 === 0
  return { seed, family: 'leases', nodes, stableNames, options: {}, zones, encode, leases, actions, endsMs }
}

/** A fault and its end, in ms from its start. */
type Episode = (dice: Dice, nodes: readonly string[]) => Action[]

const oneAfterAnother = (episodes: Episode[], dice: Dice, nodes: readonly string[], endsMs: number): Action[] => {
  const actions: Action[] = []
  let lastMs = firstFaultMs
  while (lastMs < endsMs) {
    const startMs = lastMs + dice.between(500, 3000)
    for (const action of dice.one(episodes)(dice, nodes)) actions.push({ ...action, atMs: startMs + action.atMs })
    lastMs = Math.max(...actions.map(({ atMs }) => atMs))
  }
  return actions.filter(({ atMs }) => atMs < endsMs)
}

const pauses = (dice: Dice, nodes: readonly string[]): Action[] => {
  const pauseMs = dice.between(100, dice.one([2000, 4000, 12_000]))
  const spreadMs = dice.one([0, 10, 1000])
  return nodes.flatMap((node): Action[] => [
    { atMs: 0, kind: 'pause', node },
    { atMs: pauseMs + dice.between(0, spreadMs), kind: 'resume', node },
  ])
}

const hang: Episode = (dice, nodes) => pauses(dice, dice.some(nodes, 1))

const thirdHangs: Episode = (dice, nodes) => pauses(dice, dice.some(nodes, Math.floor(nodes.length / 3)))

const crash: Episode = (dice, nodes) =>
  dice.some(nodes, dice.between(1, Math.floor(nodes.length / 4))).flatMap((node): Action[] => [
    { atMs: 0, kind: 'crash', node },
    { atMs: dice.between(100, 6000), kind: 'restart', node, clockOffsetMs: 0 },
  ])

/** Replaces some processes in turn. In a cluster that can spare it, another one hangs meanwhile. */
const deploy: Episode = (dice, nodes) => {
  const [hung, ...replaced] = dice.some(nodes, dice.between(2, 7)) as [string, ...string[]]
  const stepMs = dice.between(700, 4000)
  const steps = replaced.flatMap((node, i): Action[] => [
    { atMs: i * stepMs, kind: 'leave', node },
    { atMs: i * stepMs + dice.between(100, stepMs), kind: 'restart', node, clockOffsetMs: 0 },
  ])
  return nodes.length >= 9 ? [...steps, ...pauses(dice, [hung])] : steps
}

const cutLink: Episode = (dice, nodes) => {
  const [from, to] = dice.some(nodes, 2) as [string, string]
  return [
    { atMs: 0, kind: 'cut', from, to },
    { atMs: dice.between(500, 20_000), kind: 'heal' },
  ]
}

const loss: Episode = (dice) => [
  { atMs: 0, kind: 'links', rule: { loss: dice.one([0, 0.01]), latencyMs: dice.between(1, 5), jitterMs: 1 } },
  { atMs: dice.between(2000, 20_000), kind: 'links', rule: { loss: 0 } },
]
