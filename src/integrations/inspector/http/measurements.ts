import type { Pressure } from '../../../core/events.js'

/** One sample for the charts of the dashboard; the inspector sends it each second. In a file of its own, because browsers get this type, too. */
export interface Measurements {
  /** The name of the inspected node. */
  readonly node: string
  /** Unix ms. */
  readonly at: number
  /** Suspicion of each live peer. */
  readonly phi: Readonly<Record<string, number>>
  readonly pressure: Pressure
  /** The peers that the node has contacted in its rounds since the previous message. */
  readonly contacted: readonly string[]
}
