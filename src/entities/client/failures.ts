/** The failures that commands, reads and lists of ids share. */
import { show } from '../../lib/show.js'
import type { EntitiesContext } from '../context.js'
import type { Failure } from '../runtime/commands.js'

export const closed: Failure = { code: 'CLOSED', cause: 'the entities of this node are closed' }

/** Why no owner has taken a call in time. */
export const unavailable = (context: EntitiesContext): Failure & { readonly cause: string } => ({
  code: 'UNAVAILABLE',
  cause: whyUnavailable(context),
})

const whyUnavailable = ({ placement, role, timeoutMs }: EntitiesContext): string => {
  const [incompatiblePeer] = placement.incompatiblePeers
  if (incompatiblePeer !== undefined) return incompatiblePeer.message
  return role !== undefined && placement.candidates.length === 0
    ? `no process with the role ${show(role)} has these entities`
    : `no owner has taken it within ${timeoutMs} ms`
}
