// The two kinds of `User` that aren't cluster members: observers and browser clients.
import type { ClusterFeedMessage } from 'grapevine-rx'
import { defer, map, type Observable, repeat, Subject, takeUntil, timer } from 'rxjs'
import type { History } from '../../history.js'
import { service } from '../../platform.js'
import { strictItem } from './source.js'
import { nodeSource } from './sources/node.js'
import { pageSource } from './sources/page.js'
import { User } from './user.js'

/** A `User` that the deploy doesn't replace. */
export interface Visitor {
  readonly user: User
  /** Whether the strict schema currently applies to its copies. */
  readonly isStrict: () => boolean
  readonly close: () => Promise<void>
}

/** A process that serves feeds to browser clients. */
export interface Server {
  readonly id: string
  readonly isStrict: boolean
  readonly feed$: Observable<ClusterFeedMessage>
}

export const startObserver = (history: History, id: string): Visitor => {
  const { cluster, dice } = history
  const isStrict = dice.chance(0.5)
  const schema = isStrict ? { 'item:*': strictItem } : undefined
  const gossip = cluster.prepare(id, { seeds: [service], options: { observer: true, schema } })
  gossip.diagnostics$.subscribe(({ kind, message }) => {
    if (kind === 'internal-error') history.violate('nothing throws', `${id}: ${message}`)
  })
  let isEnding = false
  const place = { id, time: cluster.time(id), isEnding: () => isEnding }
  const user = new User(history, place, nodeSource('observer', gossip, isStrict))
  history.note(`${id} starts`)
  cluster.run(id)
  const close = async (): Promise<void> => {
    isEnding = true
    await cluster.settle(gossip.stop())
    user.end()
  }
  return { user, isStrict: () => isStrict, close }
}

/**
 * Opens a browser client. It reconnects to a random server when its feed ends, and also every few seconds, as if a
 * proxy limited the request duration.
 */
export const openPage = (history: History, servers: () => readonly Server[]): Visitor => {
  const { cluster, dice } = history
  const { scheduler } = cluster
  const closed = new Subject<void>()
  let isEnding = false
  let server: Server | undefined
  const connection$ = defer(() => {
    const running = servers()
    if (running.length === 0) return []
    server = dice.one(running)
    const { id, isStrict, feed$ } = server
    history.trace({ id: 'page' }, `connects to ${id}`)
    history.count('page: connections')
    const cut$ = history.quietMs === Infinity ? timer(dice.between(500, 8000), scheduler) : closed
    return feed$.pipe(
      map((message) => ({ message, isStrict })),
      takeUntil(cut$),
    )
  })
  const received$ = connection$.pipe(
    repeat({ delay: () => timer(dice.between(0, 2000), scheduler) }),
    takeUntil(closed),
  )
  const user = new User(
    history,
    { id: 'page', time: scheduler, isEnding: () => isEnding },
    pageSource(received$, scheduler),
  )
  const close = (): Promise<void> => {
    isEnding = true
    closed.next()
    user.end()
    return Promise.resolve()
  }
  return { user, isStrict: () => server?.isStrict === true, close }
}
