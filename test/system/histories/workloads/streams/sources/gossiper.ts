import type { AnyValues, Gossip } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { filter, fromEvent, map, merge, type Observable, takeUntil } from 'rxjs'
import type { NodeTime } from '../../../../../../src/tools/testing/node-time.js'
import { simulatedPort } from '../../../../../../src/tools/testing/simulated-cluster.js'
import type { History } from '../../../history.js'
import { type Change, isKey, type Item, type Source, type State } from '../source.js'
import { memberKey, valuesOf } from './node.js'

/** How late the `expire` event may be for a value from a peer that has restarted. */
const expireWithinMs = 300

/** A value announced by an `update` event. */
interface Announced {
  readonly item: Item
  readonly peer: string
  /** The node that received the value. A `Gossiper` creates a new node each time it starts. */
  readonly reader: Gossip<AnyValues>
  readonly generation: number | undefined
  readonly expiresAt: number | undefined
}

export const createGossiper = (host: string, time: NodeTime, createNode: () => Gossip<AnyValues>): Gossiper =>
  new Gossiper(
    { address: host, port: simulatedPort },
    { createNode, nowMs: () => time.clock().wallMs, startTimer: (run, delayMs) => time.schedule(run, delayMs) },
  )

/**
 * Returns a function that tells when the process last resumed or had its clock stepped, in Unix ms. A value can pass
 * its expiry during a pause or a step, before any timer can emit `expire`.
 */
const watchDisturbances = (time: NodeTime): (() => number) => {
  let disturbedAt = -Infinity
  const resume = time.resume.bind(time)
  const step = time.step.bind(time)
  time.resume = () => {
    disturbedAt = time.clock().wallMs
    resume()
  }
  time.step = (byMs) => {
    step(byMs)
    disturbedAt = time.clock().wallMs
  }
  return () => disturbedAt
}

interface GossiperContext {
  readonly history: History
  readonly time: NodeTime
  readonly isStrict: boolean
  readonly ended$: Observable<unknown>
  /**
   * Returns the time, in Unix ms, at which a restarting `Gossiper` learned the member list. Between `stop` and that
   * time, it returns `Infinity`.
   */
  readonly rejoinedAt?: () => number
}

/** Adapts a `Gossiper` to `Source`. Call this before the node starts. */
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
  const disturbedAt = watchDisturbances(time)
  // An exception to the laws, for compatibility with the old package. When a peer restarts or is forgotten, its values
  // vanish from `peerValue` immediately, but `expire` is only emitted at their original expiry, and never for values
  // without one. If the reader restarts, this applies to all its peers.
  const outlastsItsProcess = ({ peer, reader, generation, expiresAt = Infinity }: Announced): boolean => {
    const current = reader.peers.get(peer)
    // After a clock step, the expiry may already have passed by the time the peer restarts.
    const dueAt = Math.max(expiresAt, disturbedAt(), rejoinedAt(), current?.since ?? -Infinity)
    const isDropped = reader !== gossiper.gossip || current?.generation !== generation
    // On a slow core, the `expire` timer has to wait for the CPU like any other work.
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
      // An `EventEmitter` never completes, so complete this stream on `ended$`.
      {
        name: 'its events',
        read,
        beginsWith: 'a read',
        changes$: changes$.pipe(takeUntil(ended$)),
      },
    ],
    copies: { 'the values of the live members': () => valuesOf([name, ...gossiper.livePeers()], value) },
    write: (key, item) => {
      // The old package can't delete, so programs set an expiry that has already passed instead.
      if (item === undefined) gossiper.setLocalState(key, null, nowMs())
      else gossiper.setLocalState(key, item, item.ttlMs === undefined ? undefined : nowMs() + item.ttlMs)
    },
  }
}
