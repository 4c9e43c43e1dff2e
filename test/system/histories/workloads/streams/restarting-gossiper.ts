import type { AnyValues, Gossip } from 'grapevine-rx'
import { Subject } from 'rxjs'
import { NodeTime } from '../../../../../src/tools/testing/node-time.js'
import type { History } from '../../history.js'
import { service } from '../../platform.js'
import { type Item, keys } from './source.js'
import { createGossiper, gossiperSource } from './sources/gossiper.js'
import { User } from './user.js'
import type { Visitor } from './visitors.js'

const host = 'gossiper'

/**
 * Starts a member that isn't part of the deploy. It stops and restarts the same `Gossiper` every few seconds, keeping
 * its listeners.
 */
export const startRestartingGossiper = (history: History): Visitor => {
  const { cluster, dice } = history
  const time = new NodeTime(cluster.scheduler)
  const ended$ = new Subject<void>()
  let nodeCount = 0
  let rejoinedAt = Infinity
  let isEnding = false

  // The next node is created while the previous one is still leaving, so each needs its own name in the simulator.
  const createNode = (): Gossip<AnyValues> => {
    nodeCount += 1
    rejoinedAt = Infinity
    const gossip = cluster.prepare(`${host}-${nodeCount}`, { seeds: [service], options: { host } })
    gossip.diagnostics$.subscribe(({ kind, message }) => {
      if (kind === 'internal-error') history.violate('nothing throws', `${host}: ${message}`)
    })
    gossip.membersKnown$.subscribe(() => {
      if (gossip === gossiper.gossip) rejoinedAt = time.clock().wallMs
    })
    return gossip
  }
  const gossiper = createGossiper(host, time, createNode)
  const source = gossiperSource(gossiper, { history, time, isStrict: false, ended$, rejoinedAt: () => rejoinedAt })
  const user = new User(history, { id: host, time, isEnding: () => isEnding }, source)

  const lastingIds = (): string =>
    keys
      .map((key) => gossiper.getLocalState(key) as Item | undefined)
      .flatMap((item) => (item === undefined || item.ttlMs !== undefined ? [] : item.id))
      .join()
  const start = (): void => {
    history.note(`${host} starts`)
    gossiper.start((error) => {
      if (error !== undefined) history.violate('nothing throws', `${host}: ${error.message}`)
    })
    time.schedule(restart, dice.between(4000, 12_000))
  }
  const restart = (): void => {
    if (history.quietMs < Infinity) return
    history.note(`${host} stops`)
    history.count('Gossiper: restarts')
    const before = lastingIds()
    gossiper.stop()
    if (lastingIds() !== before)
      history.violate('Gossiper: its own values outlast a stop', `it had ${before}, and has ${lastingIds()}`)
    time.schedule(start, dice.one([0, 300, 3000]))
  }
  start()

  const close = async (): Promise<void> => {
    isEnding = true
    ended$.next()
    user.end()
    await cluster.settle(gossiper.gossip.stop())
  }
  return { user, isStrict: () => false, close }
}
