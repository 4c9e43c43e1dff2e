import type { NodeInstant } from '../../../lib/pure/clock.js'
import type { Random } from '../../../lib/pure/random.js'
import type { Journal } from './journal.js'
import type { Sizes } from './messages/codec.js'
import type { Settings } from './settings.js'

/** What any function of a node may use. None of it is state of the protocol. */
export interface Environment {
  readonly settings: Settings
  readonly sizes: Sizes
  readonly random: Random
  /** The current time. Its properties change as time passes. */
  readonly now: NodeInstant
  /** Records what the application is to see of a change. */
  readonly journal: Journal
}
