import type { NodeInstant } from '../../../lib/pure/clock.js'
import type { Random } from '../../../lib/pure/random.js'
import type { Journal } from './journal.js'
import type { Sizes } from './messages/sizes.js'
import type { Settings } from './settings.js'

/** Shared dependencies available to all of a node's functions. Contains no protocol state. */
export interface Environment {
  readonly settings: Settings
  readonly sizes: Sizes
  readonly random: Random
  /** The current time. Its properties change as time passes. */
  readonly now: NodeInstant
  /** Records the changes to report to the application. */
  readonly journal: Journal
}
