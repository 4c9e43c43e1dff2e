import type { Dice } from '../simulation/dice.js'
import type { Action } from '../simulation/simulation.js'
import { collectorOr } from './collectors.js'

interface Context {
  readonly nodes: readonly string[]
  readonly seeds: readonly string[]
  readonly startMs: number
}

/** Generates a fault and its recovery, with times relative to the start of the episode. */
export type Episode = (dice: Dice, context: Context) => Action[]

export const pause = (node: string, fromMs: number, toMs: number): Action[] => [
  { atMs: fromMs, kind: 'pause', node },
  { atMs: toMs, kind: 'resume', node },
]

export const replace = (node: string, kind: 'crash' | 'leave', fromMs: number, toMs: number): Action[] => [
  { atMs: fromMs, kind, node },
  { atMs: toMs, kind: 'restart', node, clockOffsetMs: 0 },
]

/** Picks the length of a pause. The longest ones outlast connections and, in some simulations, tombstones. */
const drawPauseMs = (dice: Dice): number => dice.between(100, dice.one([2000, 4000, 12_000, 25_000]))

const drawEnd = (dice: Dice): 'crash' | 'leave' => dice.one(['crash', 'leave'] as const)

const collector = (dice: Dice, { nodes, startMs }: Context): string => collectorOr(dice.one(nodes), startMs)

/** Pauses a node for most of a 3-second lease's slack. */
export const stall: Episode = (dice, { nodes }) => pause(dice.one(nodes), 0, dice.between(1000, 2000))

const longHang: Episode = (dice, { nodes }) => pause(dice.one(nodes), 0, dice.between(8000, 20_000))

const thirdHangs: Episode = (dice, { nodes }) => {
  const pauseMs = drawPauseMs(dice)
  const spreadMs = dice.one([0, 10, 1000])
  const hung = dice.some(nodes, Math.max(1, Math.floor(nodes.length / 3)))
  return hung.flatMap((node) => pause(node, 0, pauseMs + dice.between(0, spreadMs)))
}

const crash: Episode = (dice, { nodes }) =>
  dice
    .some(nodes, dice.between(1, Math.ceil(nodes.length / 4)))
    .flatMap((node) => replace(node, 'crash', 0, dice.between(100, 6000)))

/**
 * Replaces some processes one after another. If the cluster is large enough, another process hangs during the deploy.
 */
const deploy: Episode = (dice, { nodes }) => {
  const [hung, ...replaced] = dice.some(nodes, dice.between(2, 7)) as [string, ...string[]]
  const stepMs = dice.between(700, 4000)
  const steps = replaced.flatMap((node, i) =>
    replace(node, 'leave', i * stepMs, i * stepMs + dice.between(100, stepMs)),
  )
  return nodes.length >= 9 ? [...steps, ...pause(hung, 0, drawPauseMs(dice))] : steps
}

/** Restarts all the seeds, and usually one other node, at nearly the same time. */
export const seedsRestart: Episode = (dice, { nodes, seeds }) => {
  const downMs = dice.between(100, 6000)
  const spreadMs = dice.one([10, 300, 3000])
  const end = drawEnd(dice)
  return [...new Set([...seeds, dice.one(nodes)])].flatMap((node) =>
    replace(node, end, 0, downMs + dice.between(0, spreadMs)),
  )
}

const writerEndsDuringPause: Episode = (dice, { nodes }) => {
  const [reader, writer] = dice.some(nodes, 2) as [string, string]
  const pauseMs = drawPauseMs(dice)
  return [
    ...pause(reader, 0, pauseMs),
    ...replace(writer, drawEnd(dice), dice.between(0, pauseMs), pauseMs + dice.between(100, 6000)),
  ]
}

export const processFaults = [stall, longHang, thirdHangs, crash, deploy, seedsRestart, writerEndsDuringPause]

export const collectorFaults: Episode[] = [
  (dice, context) => pause(collector(dice, context), 0, drawPauseMs(dice)),
  (dice, context) => replace(collector(dice, context), drawEnd(dice), 0, dice.between(100, 4000)),
]

export const cutLink: Episode = (dice, context) => {
  const [from, to] = dice.some(context.nodes, 2) as [string, string]
  return [
    { atMs: 0, kind: 'cut', from: dice.chance(0.6) ? collectorOr(from, context.startMs) : from, to },
    { atMs: dice.between(500, 20_000), kind: 'heal' },
  ]
}

export const loss: Episode = (dice) => [
  { atMs: 0, kind: 'links', rule: { loss: dice.one([0, 0.01]), latencyMs: dice.between(1, 5), jitterMs: 1 } },
  { atMs: dice.between(2000, 20_000), kind: 'links', rule: { loss: 0 } },
]

export const clockStep: Episode = (dice, { nodes }) => [
  {
    atMs: 0,
    kind: 'step',
    node: dice.one(nodes),
    byMs: dice.one([1, 1, -1]) * dice.between(500, dice.one([5000, 120_000])),
  },
]

/** Makes a host run one blocking task after another, returning to its event loop only briefly in between. */
export const blockingHost: Episode = (dice, { nodes }) => {
  const node = dice.one(nodes)
  const maxBlockMs = dice.one([300, 300, 1500])
  const actions: Action[] = []
  for (let atMs = 0; atMs < 30_000; atMs += dice.between(5, 100)) {
    const blockMs = dice.between(100, maxBlockMs)
    actions.push(...pause(node, atMs, atMs + blockMs))
    atMs += blockMs
  }
  return actions
}
