import type { AnyValues, Gossip } from 'grapevine-rx'
import { Gossiper } from 'grapevine-rx/gossiper'
import { filter, fromEvent, map, merge, takeUntil, last } from 'rxjs'
import { simulatedPort } from '../../../../../../src/tools/testing/simulated-cluster.js'
import type { Process } from '../../../history.js'
import { type Change, isKey, type Item, type Source, type State } from '../source.js'
import { memberKey, valuesOf } from './node.js'

/** How long after its expiry the value of a restarted peer may get its `expire`. */
const expireWithinMs = 300

/** The value that an event `update` has announced. */
interface Announced {
  readonly item: Item
  readonly peer: string
  readonly generation: number | undefined
  readonly expiresAt: number | undefined
}

/** A `Gossiper` on the node of a process. Create it before the node starts. */
export const gossiperSource = ({ gossip, host, name, time }: Process, isStrict: boolean): Source => {
  const nowMs = (): number => time.clock().wallMs
  const gossiper = new Gossiper(
    { address: host, port: simulatedPort },
    { createNode: () => gossip as Gossip<AnyValues>, nowMs, startTimer: (run, delayMs) => time.schedule(run, delayMs) },
  )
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
    announced.set(key, { ...update, generation: gossip.peers.get(update.peer)?.generation }),
  )
  events$('expire').subscribe(({ key }) => announced.delete(key))
  // A process that is paused at an expiry can emit its `expire` only when it runs again.
  let resumedAt = -Infinity
  gossip.diagnostics$.pipe(filter(({ kind }) => kind === 'own-pause')).subscribe(() => {
    resumedAt = nowMs()
  })
  // An exception to the laws, as in the old package: when a peer restarts or is forgotten, `peerValue` loses its values at once. But a
  // lasting value gets no event, and any other gets its `expire` only at its expiry.
  const outlastsItsProcess = ({ peer, generation, expiresAt = Infinity }: Announced): boolean => {
    const current = gossip.peers.get(peer)
    // After a step of the clock, the expiry may already have passed when the peer restarts.
    const dueAt = Math.max(expiresAt, resumedAt, current?.since ?? -Infinity)
    return current?.generation !== generation && nowMs() < dueAt + expireWithinMs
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
        changes$: changes$.pipe(takeUntil(gossip.status$.pipe(last()))),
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
