import { type Command, firstLatencyMs, namesOf, type NodeCommand, type Run } from './run.js'

export type NodeState = 'running' | 'draining' | 'paused' | 'crashed' | 'left'

/**
 * The cluster's true state after the commands so far. The nodes can't read it, and have to detect faults themselves.
 */
export interface Situation {
  readonly states: Readonly<Record<string, NodeState>>
  readonly cuts: readonly { readonly node: string; readonly other: string }[]
  /** The number of nodes on the first side of the partition, or 0 if there is no partition. */
  readonly splitSize: number
  readonly lossPercent: number
  readonly latencyMs: number
  /** The number of writes so far. The nth write sets the counter to n, so this is also the latest value. */
  readonly writeCount: number
}

/** The commands allowed in each node state, and the state that each command leads to. */
const transitions: Record<NodeState, Partial<Record<NodeCommand, NodeState>>> = {
  running: { write: 'running', crash: 'crashed', pause: 'paused', drain: 'draining', leave: 'left' },
  draining: { write: 'draining', crash: 'crashed', leave: 'left' },
  paused: { resume: 'running', crash: 'crashed' },
  crashed: { restart: 'running' },
  left: { restart: 'running' },
}

export const firstSituation = (run: Pick<Run, 'nodeCount'>): Situation => ({
  states: Object.fromEntries(namesOf(run).map((name) => [name, 'running'])),
  cuts: [],
  splitSize: 0,
  lossPercent: 0,
  latencyMs: firstLatencyMs,
  writeCount: 0,
})

/** Returns whether the node has crashed or left. */
export const isDown = ({ states }: Situation, node: string): boolean =>
  states[node] === 'crashed' || states[node] === 'left'

export const isCut = ({ cuts }: Situation, one: string, another: string): boolean =>
  cuts.some(({ node, other }) => (node === one && other === another) || (node === another && other === one))

export const isPossible = (situation: Situation, command: Command): boolean => {
  const names = Object.keys(situation.states)
  switch (command.kind) {
    case 'loss':
    case 'latency':
      return true
    case 'heal':
      return situation.splitSize > 0 || situation.cuts.length > 0
    case 'split':
      return situation.splitSize === 0 && command.size < names.length
    case 'cut': {
      const { node, other } = command
      return node !== other && names.includes(node) && names.includes(other) && !isCut(situation, node, other)
    }
    default:
      return nextState(situation, command.node, command.kind) !== undefined
  }
}

/** Returns the situation after applying a command. Assumes that the command passes `isPossible`. */
export const after = (situation: Situation, command: Command): Situation => {
  switch (command.kind) {
    case 'loss':
      return { ...situation, lossPercent: command.percent }
    case 'latency':
      return { ...situation, latencyMs: command.ms }
    case 'heal':
      return { ...situation, cuts: [], splitSize: 0 }
    case 'split':
      return { ...situation, splitSize: command.size }
    case 'cut':
      return { ...situation, cuts: [...situation.cuts, { node: command.node, other: command.other }] }
    case 'write':
      return { ...situation, writeCount: situation.writeCount + 1 }
    default: {
      const state = nextState(situation, command.node, command.kind)
      return state === undefined ? situation : { ...situation, states: { ...situation.states, [command.node]: state } }
    }
  }
}

const nextState = ({ states }: Situation, node: string, kind: NodeCommand): NodeState | undefined => {
  const state = states[node]
  return state === undefined ? undefined : transitions[state][kind]
}
