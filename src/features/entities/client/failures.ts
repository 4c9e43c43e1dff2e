/** The failures that the calling node detects by itself. */
import { show } from '../../../lib/show.js'
import type { FailedCall } from '../../storage/for-features.js'
import type { EntitiesContext } from '../context.js'
import type { FailureDetails } from '../runtime/commands.js'

export type LocalFailure = FailureDetails & { readonly cause: string }

export const closed: LocalFailure = { code: 'CLOSED', cause: 'the entities of this node are closed' }

export const aborted: LocalFailure = { code: 'ABORTED', cause: 'its signal was aborted' }

export const overloaded: LocalFailure = {
  code: 'OVERLOADED',
  cause: 'too many commands wait before it; it was not applied',
}

/** A call has timed out. The message names the failure of the store, or else the most likely reason. */
export const timedOut = (timeoutMs: number, failure: FailedCall | undefined, context: EntitiesContext): LocalFailure =>
  failure === undefined
    ? { code: 'UNAVAILABLE', cause: whyUnavailable(context, timeoutMs) }
    : { code: 'STORE_FAILED', cause: failure.reason }

const whyUnavailable = ({ placement, role }: EntitiesContext, timeoutMs: number): string => {
  const [incompatiblePeer] = placement.incompatiblePeers
  if (incompatiblePeer !== undefined) return incompatiblePeer.message
  return role !== undefined && placement.candidates.length === 0
    ? `no process with the role ${show(role)} has these entities`
    : `no owner has answered within ${timeoutMs} ms`
}
