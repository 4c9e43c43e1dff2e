import { clusterFeed, type ClusterFeedMessage, type Gossip } from 'grapevine-rx'
import { asyncScheduler, type SchedulerLike, Subscription } from 'rxjs'
import { FeedReader } from '../../../src/integrations/angular/feed-reader.js'
import type { Decode } from '../../../src/integrations/angular/feed-state.js'
import { updatesOf$ } from '../../../src/integrations/angular/feed-updates.js'

/** Simulates a browser, without Angular, that follows a feed of all keys. It starts out connected to `server`. */
export const browserOf = (server: Gossip, scheduler: SchedulerLike = asyncScheduler, decode?: Decode) => {
  const reader = new FeedReader(decode)
  let connection = Subscription.EMPTY
  const disconnect = (): void => connection.unsubscribe()
  const connectTo = (node: Gossip): void => {
    disconnect()
    connection = clusterFeed(node, { keys: 'all' }).subscribe((message) =>
      reader.receive(JSON.parse(JSON.stringify(message)) as ClusterFeedMessage, scheduler.now()),
    )
  }
  const reconnect = (): void => connectTo(server)
  connectTo(server)
  return { state$: reader.state$, updates$: updatesOf$(reader.state$), disconnect, reconnect, connectTo }
}
