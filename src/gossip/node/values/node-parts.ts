import type { Draining } from '../runtime/draining.js'
import type { Driver } from '../runtime/driver.js'
import type { OwnValues } from './own-values.js'
import type { StatusTracker } from '../runtime/status.js'
import type { Streams } from '../runtime/streams.js'
import type { TypedValues } from '../runtime/typed-values.js'

/** The parts of a node on which its public methods and streams build. */
export interface NodeParts {
  readonly driver: Driver
  readonly streams: Streams
  readonly tracker: StatusTracker
  readonly values: TypedValues
  readonly own: OwnValues
  readonly draining: Draining
}
