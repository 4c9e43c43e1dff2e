/** A cluster that is written to faster and faster, as in the evaluation of Scuttlebutt (van Renesse et al. 2008, section 5). */
export interface LoadSetup {
  readonly nodes: number
  readonly keys: number
  /** Writes that each node makes in a second, each to a key drawn at random. */
  readonly writesPerSecond: number
  /** Small messages cause the congestion. */
  readonly maxMessageBytes: number
  readonly seed: number
  /** With 0, only anti-entropy spreads writes. */
  readonly rumorFanout: number
}

export const defaultLoad: LoadSetup = {
  nodes: 128,
  keys: 64,
  writesPerSecond: 1,
  maxMessageBytes: 8192,
  seed: 1,
  rumorFanout: 0,
}

/** The start and end of the doubled rate, the end of writing, and the end of the run, in seconds. */
export const phases = { doubledFromS: 25, doubledUntilS: 75, stopS: 120, endS: 180 } as const

/** How fast each node writes at that time, in multiples of its usual rate. */
export const rateAt = (atS: number): number => {
  if (atS >= phases.stopS) return 0
  return atS >= phases.doubledFromS && atS < phases.doubledUntilS ? 2 : 1
}

/** A packing order, with or without throttling. */
export interface LoadVariant {
  readonly label: string
  readonly packing: 'depth' | 'breadth'
  readonly throttled: boolean
}

export const variants: readonly LoadVariant[] = [
  { label: 'depth first, throttled', packing: 'depth', throttled: true },
  { label: 'depth first', packing: 'depth', throttled: false },
  { label: 'breadth first, throttled', packing: 'breadth', throttled: true },
  { label: 'breadth first', packing: 'breadth', throttled: false },
]
