export const allNames = ['ada', 'bob', 'cem', 'dan', 'eve', 'fay', 'gus', 'hal', 'ivy', 'jon'] as const

export const limits = {
  minNodes: 3,
  maxNodes: allNames.length,
  maxSeed: 999_999,
  maxEndMs: 600_000,
  maxActions: 500,
  maxLossPercent: 50,
  maxLatencyMs: 500,
}

/** The nodes find each other in this time, before the time of the run begins. */
export const warmUpMs = 5000

/** The latency of each link until an action changes it. */
export const firstLatencyMs = 10

export const nodeCommands = ['write', 'crash', 'pause', 'resume', 'drain', 'leave', 'restart'] as const

export type NodeCommand = (typeof nodeCommands)[number]

/** Something that a visitor does to the cluster. A split separates the first `size` nodes from the others. */
export type Command =
  | { readonly kind: NodeCommand; readonly node: string }
  | { readonly kind: 'cut'; readonly node: string; readonly other: string }
  | { readonly kind: 'split'; readonly size: number }
  | { readonly kind: 'heal' }
  | { readonly kind: 'loss'; readonly percent: number }
  | { readonly kind: 'latency'; readonly ms: number }

export type Action = Command & { readonly atMs: number }

/** The label of each action's marble. */
export const symbols: Record<Action['kind'], string> = {
  write: '+',
  crash: '×',
  pause: '‖',
  resume: '›',
  drain: '↓',
  leave: '→',
  restart: '↻',
  cut: '/',
  split: '¦',
  heal: '=',
  loss: '%',
  latency: '~',
}

/** All that is needed to repeat a run exactly. */
export interface Run {
  readonly seed: number
  readonly nodeCount: number
  /** Whether the nodes run a job. */
  readonly hasJob: boolean
  /** In the order of their times. */
  readonly actions: readonly Action[]
  readonly endMs: number
  /** The selected node. The page shows its streams, and the buttons act on it. */
  readonly watched: string
}

export const namesOf = ({ nodeCount }: Pick<Run, 'nodeCount'>): readonly string[] => allNames.slice(0, nodeCount)

/** The run as far as it has happened. */
export const until = (run: Run, endMs: number): Run => ({
  ...run,
  actions: run.actions.filter(({ atMs }) => atMs <= endMs),
  endMs,
})

export const inSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

/** Says in a sentence what a command does. */
export const describe = (command: Command): string => {
  switch (command.kind) {
    case 'write':
      return `${command.node} writes a value`
    case 'crash':
      return `${command.node} crashes`
    case 'cut':
      return `the link between ${command.node} and ${command.other} is cut`
    case 'split':
      return `the network splits after ${allNames[command.size - 1] ?? ''}`
    case 'heal':
      return 'the network heals'
    case 'loss':
      return `the network loses ${command.percent} % of the packets`
    case 'latency':
      return `a packet takes ${command.ms} ms`
    default:
      return `${command.node} ${command.kind}s`
  }
}
