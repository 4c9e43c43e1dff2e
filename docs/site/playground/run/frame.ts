import { namesOf, type Run } from './run.js'
import { firstSituation, type Situation } from './situation.js'

/** The time span shown in the diagrams. */
export const windowMs = 20_000

/** A marker in a marble diagram, representing a stream emission or a visitor's action. */
export interface Marble {
  readonly atMs: number
  /** The one or two characters shown inside the marble. */
  readonly label: string
  /** The full description, used for the tooltip and caption. */
  readonly text: string
  readonly tone: 'value' | 'good' | 'bad' | 'plain'
}

/** A gossip message in flight. */
export interface Packet {
  readonly from: string
  readonly to: string
  readonly sentMs: number
  /** How long the packet's dot takes to reach its destination on screen. */
  readonly travelMs: number
  readonly hasValues: boolean
  /** Whether a cut link or a partition blocks the packet. */
  readonly isStopped: boolean
}

export interface NodePicture {
  readonly name: string
  /** The highest counter value that the node has, or 0 if it has none. */
  readonly newest: number
  /**
   * This node's status in the watched node's `peers$`. Undefined for the watched node itself, and whenever the watched
   * node is down.
   */
  readonly seenAs: string | undefined
}

export interface PhiLine {
  readonly peer: string
  readonly samples: readonly { readonly atMs: number; readonly phi: number }[]
}

/** Everything the page needs to draw one moment of a run. */
export interface Frame {
  readonly nowMs: number
  /** The time at the left edge of the diagrams. */
  readonly fromMs: number
  readonly watched: string
  readonly situation: Situation
  readonly nodes: readonly NodePicture[]
  readonly packets: readonly Packet[]
  readonly actions: readonly Marble[]
  readonly updates: readonly Marble[]
  readonly peers: readonly Marble[]
  readonly failures: readonly Marble[]
  /** Job events from all nodes, or undefined if the run has no job. */
  readonly job: readonly Marble[] | undefined
  readonly phi: readonly PhiLine[]
  /** The phi threshold at which a node suspects a peer. */
  readonly suspectPhi: number
}

/** Returns a frame with a run's nodes and nothing else, to show until the worker has simulated its start. */
export const blankFrame = (run: Run, suspectPhi: number): Frame => ({
  nowMs: 0,
  fromMs: 0,
  watched: run.watched,
  situation: firstSituation(run),
  nodes: namesOf(run).map((name) => ({ name, newest: 0, seenAs: undefined })),
  packets: [],
  actions: [],
  updates: [],
  peers: [],
  failures: [],
  job: run.hasJob ? [] : undefined,
  phi: [],
  suspectPhi,
})

/** The output of the visitor's pipe. */
export interface PipeOutput {
  readonly marbles: readonly Marble[]
  /** The error message, if the pipe couldn't start or has stopped. */
  readonly problem?: string | undefined
}

export const firstPipe = `updates$.pipe(
  filter(({ value }) => value % 2 === 0),
  map(({ peer }) => peer),
)`
