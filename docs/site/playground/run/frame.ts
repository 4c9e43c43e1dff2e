import type { Situation } from './situation.js'

/** The diagrams show this much of the run. */
export const windowMs = 20_000

/** One value of a stream, or one action of the visitor. */
export interface Marble {
  readonly atMs: number
  /** One or two characters. */
  readonly label: string
  /** The whole content, in words. */
  readonly text: string
  readonly tone: 'value' | 'good' | 'bad' | 'plain'
}

/** A gossip message on its way. */
export interface Packet {
  readonly from: string
  readonly to: string
  readonly sentMs: number
  /** How long its dot travels. */
  readonly travelMs: number
  readonly hasValues: boolean
  /** Whether a cut or a split stops it. */
  readonly isStopped: boolean
}

export interface NodePicture {
  readonly name: string
  /** The highest value that the node holds; 0 before the first one. */
  readonly newest: number
  /** Its status on the `peers$` of the watched node. Absent for that node itself, and while that node is down. */
  readonly seenAs: string | undefined
}

export interface PhiLine {
  readonly peer: string
  readonly samples: readonly { readonly atMs: number; readonly phi: number }[]
}

/** All that the page draws at one moment. */
export interface Frame {
  readonly nowMs: number
  /** The left end of the diagrams. */
  readonly fromMs: number
  readonly watched: string
  readonly situation: Situation
  readonly nodes: readonly NodePicture[]
  readonly packets: readonly Packet[]
  readonly actions: readonly Marble[]
  readonly updates: readonly Marble[]
  readonly peers: readonly Marble[]
  readonly failures: readonly Marble[]
  /** The events of the job on all nodes. Absent in a run without the job. */
  readonly job: readonly Marble[] | undefined
  readonly phi: readonly PhiLine[]
  /** The phi at which a node suspects a peer. */
  readonly suspectPhi: number
}

/** What the pipe of the visitor has emitted. */
export interface PipeOutput {
  readonly marbles: readonly Marble[]
  /** Why the pipe does not run, or has stopped. */
  readonly problem?: string | undefined
}

export const firstPipe = `updates$.pipe(
  filter(({ value }) => value % 2 === 0),
  map(({ peer }) => peer),
)`
