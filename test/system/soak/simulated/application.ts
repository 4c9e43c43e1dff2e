import { randomBytes } from 'node:crypto'
import type { Unsubscribable } from 'rxjs'
import { createJobs, type Jobs } from '../../../../src/features/jobs/index.js'
import { createMessages, type Messages } from '../../../../src/features/messages/index.js'
import { createPresence, type Presence } from '../../../../src/features/presence/index.js'
import { createRateLimitStore, type RateLimitStore } from '../../../../src/features/rate-limit/index.js'
import { createSharedMap, type SharedMap } from '../../../../src/features/shared-map/index.js'
import type { Store } from '../../../../src/features/storage/index.js'
import type { Gossip } from '../../../../src/gossip/index.js'
import type { Events } from './events.js'

/** A simulated process. The quiet sender and the visitors use no features other than messages. */
export interface Member {
  readonly name: string
  readonly gossip: Gossip
  readonly messages: Messages
}

/** A process that uses every feature. */
export interface Pod extends Member {
  readonly map: SharedMap
  readonly presence: Presence
  readonly jobs: Jobs
  readonly limit: RateLimitStore
  /** The pod's presence entries, by id. */
  readonly users: Map<string, Unsubscribable>
}

/** A pseudo-node that sees the events that must happen only once in the whole cluster. */
export const wholeCluster = 'the cluster'

export const openMessages = (name: string, gossip: Gossip, events: Events): Messages => {
  const messages = createMessages(gossip)
  messages.gaps$.subscribe((gap) => events.saw(name, ['gap', gap.peer], JSON.stringify(gap)))
  messages.lost$.subscribe(({ peer, detail }) => events.saw(name, ['lost message', peer], detail))
  messages.of$<string>('chat').subscribe(({ value }) => events.saw(name, ['broadcast', value]))
  return messages
}

export const createMember = (name: string, gossip: Gossip, events: Events): Member => {
  gossip.diagnostics$.subscribe(({ kind, peer, message }) => events.saw(name, [kind, peer], message))
  return { name, gossip, messages: openMessages(name, gossip, events) }
}

export const createPod = (member: Member, store: Store | undefined, events: Events): Pod => {
  const { gossip, messages } = member
  messages.answer('echo', (text) => text)
  const jobs = createJobs(gossip, { store })
  jobs.schedule('census', '* * * * *', ({ scheduledAt }) =>
    events.saw(wholeCluster, ['run', scheduledAt.toISOString()]),
  )
  const map = createSharedMap(gossip, 'state', { store })
  const limit = createRateLimitStore(gossip, 'api')
  return { ...member, map, presence: createPresence(gossip), jobs, limit, users: new Map() }
}

/**
 * Reports the pod's changes to `events`. Call it once the pod is ready, because until then its streams emit existing
 * state.
 */
export const watchChanges = ({ name, gossip, map, presence }: Pod, events: Events): void => {
  gossip.membership$.subscribe(({ kind, peer }) => events.saw(name, [`peer ${kind}`, peer]))
  gossip.updates$.subscribe(({ kind, peer, key, isInitial }) => {
    if (key === 'lease' && kind === 'expired') events.saw(name, ['lease expired', peer])
    if (key !== 'lease' && isInitial !== true) events.saw(name, [`value ${kind}`, key])
  })
  map.changes$.subscribe(({ kind, key }) => events.saw(name, [`entry ${kind}`, key]))
  presence.changes$('lobby', { skipCurrent: true }).subscribe(({ kind, id }) => events.saw(name, [`user ${kind}`, id]))
}

/** Leaks about 100 bytes per expired map key: a string, its header and an array slot. */
export const plantLeak = ({ map }: Pod): void => {
  const leaked: string[] = []
  map.changes$.subscribe(({ kind }) => {
    if (kind === 'expired') leaked.push(randomBytes(36).toString('hex'))
  })
}
