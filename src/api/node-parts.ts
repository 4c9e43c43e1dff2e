import type { Draining } from './draining.js'
import type { Driver } from './driver.js'
import type { OwnValues } from './own-values.js'
import type { StatusTracker } from './status.js'
import type { Streams } from './streams.js'
import type { TypedValues } from './typed-values.js'

/** The parts of a node on which its public methods and streams build. */
export interface NodeParts {
  readonly driver: Driver
  readonly streams: Streams
  readonly tracker: StatusTracker
  readonly values: TypedValues
  readonly own: OwnValues
  readonly draining: Draining
}
