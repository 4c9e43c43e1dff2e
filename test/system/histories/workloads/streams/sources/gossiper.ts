import type { AnyValues, Gossip } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { filter, fromEvent, map, merge, type Observable, takeUntil } from 'rxjs'
import type { NodeTime } from '../../../../../../src/tools/testing/node-time.js'
import { simulatedPort } from '../../../../../../src/tools/testing/simulated-cluster.js'
import type { History } from '../../../history.js'
import { type Change, isKey, type Item, type Source, type State } from '../source.js'
import { memberKey, valuesOf } from './node.js'

/** How long after its expiry the value of a restarted peer may get its `expire`. */
const expireWithinMs = 300

/** The value that an event `update` has announced. */
interface Announced {
  readonly item: Item
  readonly peer: string
  /** The node that has received it. Each start of a `Gossiper` has its own. */
  readonly reader: Gossip<AnyValues>
  readonly generation: number | undefined
  readonly expiresAt: number | undefined
}

export const createGossiper = (host: string, time: NodeTime, createNode: () => Gossip<AnyValues>): Gossiper =>
  new Gossiper(
    { address: host, port: simulatedPort },
    { createNode, nowMs: () => time.clock().wallMs, startTimer: (run, delayMs) => time.schedule(run, delayMs) },
  )

interface GossiperContext {
  readonly history: History
  readonly time: NodeTime
  readonly isStrict: boolean
  readonly ended$: Observable<unknown>
  /** Since when it knows the members, in Unix ms, if it restarts. From a `stop` until then, this is `Infinity`. */
  readonly rejoinedAt?: () => number
}

/** Create it before the node starts. */
export const gossiperSource = (gossiper: Gossiper, context: GossiperContext): Source => {
  const { history, time, isStrict, ended$, rejoinedAt = () => -Infinity } = context
  const name = gossiper.peer_name
  const nowMs = (): number => time.clock().wallMs
  const value = (peer: string, key: string): unknown => gossiper.peerValue(peer, key)
  const events$ = (event: 'update' | 'expire') =>
    fromEvent(gossiper, event, (peer: string, key: string, item: Item, expiresAt?: number) => {
      return { peer, key, item, expiresAt }
    }).pipe(
      filter(({ peer, key }) => peer !== name && isKey(key)),
      map((event) => ({ ...event, key: memberKey(event.peer, event.key) })),
    )

  const announced = new Map<string, Announced>()
  events$('update').subscribe(({ key, ...update }) =>
    announced.set(key, {
      ...update,
      reader: gossiper.gossip,
      generation: gossiper.gossip.peers.get(update.peer)?.generation,
    }),
  )
  events$('expire').subscribe(({ key }) => announced.delete(key))
  // A process that is paused at an expiry can emit its `expire` only when it runs again.
  let resumedAt = -Infinity
  gossiper.gossip.diagnostics$.pipe(filter(({ kind }) => kind === 'own-pause')).subscribe(() => {
    resumedAt = nowMs()
  })
  // An exception to the laws, as in the old package: when a peer restarts or is forgotten, `peerValue` loses its values at once. But a
  // lasting value gets no event, and any other gets its `expire` only at its expiry. A restart of the reader does that to all peers.
  const outlastsItsProcess = ({ peer, reader, generation, expiresAt = Infinity }: Announced): boolean => {
    const current = reader.peers.get(peer)
    // After a step of the clock, the expiry may already have passed when the peer restarts.
    const dueAt = Math.max(expiresAt, resumedAt, rejoinedAt(), current?.since ?? -Infinity)
    const isDropped = reader !== gossiper.gossip || current?.generation !== generation
    // On a slow core, the timer of that `expire` waits like all other work.
    return isDropped && nowMs() < dueAt + expireWithinMs + history.longestCpuWaitMs
  }
  const read = (): State => {
    const excused = [...announced].filter(([, value]) => outlastsItsProcess(value))
    return new Map([...excused.map(([key, { item }]) => [key, item] as const), ...valuesOf(gossiper.allPeers(), value)])
  }

  const changes$ = merge(
    events$('update').pipe(map(({ key, item }): Change => ({ key, value: item, previous: 'not told' }))),
    events$('expire').pipe(map(({ key, item }): Change => ({ key, value: undefined, previous: item }))),
  )
  return {
    name: 'Gossiper',
    isReady: () => true,
    isStrict: () => isStrict,
    streams: [
      // An `EventEmitter` has no completion.
      {
        name: 'its events',
        read,
        beginsWith: 'a read',
        changes$: changes$.pipe(takeUntil(ended$)),
      },
    ],
    copies: { 'the values of the live members': () => valuesOf([name, ...gossiper.livePeers()], value) },
    write: (key, item) => {
      // The old package has no deletion, so a program sets an expiry that has passed.
      if (item === undefined) gossiper.setLocalState(key, null, nowMs())
      else gossiper.setLocalState(key, item, item.ttlMs === undefined ? undefined : nowMs() + item.ttlMs)
    },
  }
}
