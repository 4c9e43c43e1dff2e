// The types of what the failure recipe exports.
import type { Failure, Gossip } from 'grapevine-rx'
import type { Subscription } from 'rxjs'

export interface FailureRecipe {
  readonly createFailureHandler: (gossip: Gossip, handle: (failure: Failure) => void) => Subscription
}
