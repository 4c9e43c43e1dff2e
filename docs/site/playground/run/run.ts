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

/** How long the nodes get to discover each other before the run's clock starts. */
export const warmUpMs = 5000

/** The initial latency of every link. */
export const firstLatencyMs = 10

export const nodeCommands = ['write', 'crash', 'pause', 'resume', 'drain', 'leave', 'restart'] as const

export type NodeCommand = (typeof nodeCommands)[number]

/** Something a visitor can do to the cluster. A `split` partitions the first `size` nodes from the rest. */
export type Command =
  | { readonly kind: NodeCommand; readonly node: string }
  | { readonly kind: 'cut'; readonly node: string; readonly other: string }
  | { readonly kind: 'split'; readonly size: number }
  | { readonly kind: 'heal' }
  | { readonly kind: 'loss'; readonly percent: number }
  | { readonly kind: 'latency'; readonly ms: number }

export type Action = Command & { readonly atMs: number }

/** The marble label for each kind of action. */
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

/** Everything needed to replay a run exactly. */
export interface Run {
  readonly seed: number
  readonly nodeCount: number
  /** Whether the nodes run a scheduled job. */
  readonly hasJob: boolean
  /** Sorted by time. */
  readonly actions: readonly Action[]
  readonly endMs: number
  /** The node whose streams the page shows. */
  readonly watched: string
}

export const namesOf = ({ nodeCount }: Pick<Run, 'nodeCount'>): readonly string[] => allNames.slice(0, nodeCount)

/** Returns the run truncated at `endMs`. */
export const until = (run: Run, endMs: number): Run => ({
  ...run,
  actions: run.actions.filter(({ atMs }) => atMs <= endMs),
  endMs,
})

export const inSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`

/** Describes a command in plain words, such as "ada crashes". */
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
      return `the network loses ${command.percent}% of packets`
    case 'latency':
      return `the latency changes to ${command.ms} ms`
    default:
      return `${command.node} ${command.kind}s`
  }
}
