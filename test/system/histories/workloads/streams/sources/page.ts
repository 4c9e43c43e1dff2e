import type { ClusterFeedMessage } from 'grapevine-rx'
import { defer, distinctUntilChanged, map, type Observable, type SchedulerLike } from 'rxjs'
import type { ClusterStreams } from '../../../../../../src/gossip/node/contract/cluster-streams.js'
import { FeedReader } from '../../../../../../src/integrations/angular/feed-reader.js'
import { emptyState, type FeedState } from '../../../../../../src/integrations/angular/feed-state.js'
import { fromSnapshot$, updatesOf$ } from '../../../../../../src/integrations/angular/feed-updates.js'
import { valuesSelector } from '../../../../../../src/integrations/angular/feed-values.js'
import { type Source, type State, stateOf } from '../source.js'
import { liveNames, type MemberReads, valuesOf, valueStreams } from './node.js'
import { topic } from './presence.js'

/** A feed message, and whether the server that sent it uses the strict schema. */
export interface Received {
  readonly message: ClusterFeedMessage
  readonly isStrict: boolean
}

/**
 * Adapts a browser client to `Source`, using the layer beneath the signals in `grapevine-rx/angular`. The signals only
 * read the same state, and Angular itself would bring its own clock.
 *
 * @param received$ The messages from each server that the client connects to. It completes when the client is closed.
 */
export const pageSource = (received$: Observable<Received>, time: SchedulerLike): Source => {
  const reader = new FeedReader()
  const { state$ } = reader
  let state = emptyState
  let hasOnlyStrictServers = true
  state$.subscribe((latest) => {
    state = latest
  })
  received$.subscribe({
    next: ({ message, isStrict }) => {
      hasOnlyStrictServers &&= isStrict
      reader.receive(JSON.parse(JSON.stringify(message)) as ClusterFeedMessage, time.now())
    },
    complete: () => reader.close(),
  })
  const select$ = <T>(select: (state: FeedState) => T) =>
    fromSnapshot$(state$).pipe(map(select), distinctUntilChanged())
  const selected$ = (name: string) => defer(() => select$(valuesSelector(name)))
  const values$ = selected$ as ClusterStreams['values$']
  const family$ = selected$ as ClusterStreams['family$']
  const reads: MemberReads = {
    value: (member, key) => state.values.get(member)?.get(key),
    peers: () => [...state.members.keys()],
    live: () => liveNames(state.members.values()),
  }
  return {
    name: 'page',
    isReady: () => state !== emptyState,
    isStrict: () => hasOnlyStrictServers,
    streams: [
      ...valueStreams({ updates$: updatesOf$(state$), values$, family$ }, reads),
      { name: 'the shared map', read: () => mapOf(state), states$: select$(mapOf) },
      { name: 'the list of presence', read: () => listOf(state), states$: select$(listOf) },
    ],
    copies: {
      'the values of the live members': () => valuesOf(reads.live(), reads.value),
      'the shared map': () => mapOf(state),
      'the list of presence': () => listOf(state),
    },
  }
}

const mapOf = ({ maps }: FeedState): State => stateOf(maps.get('items') ?? [])

const listOf = ({ presence }: FeedState): State =>
  stateOf([...(presence.get(topic) ?? [])].map(([id, metas]) => [id, (metas as unknown[])[0]]))
