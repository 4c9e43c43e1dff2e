import { catchError, EMPTY, Observable } from 'rxjs'
import { type Channel, type ChannelEvents, hostFor } from '../../../gossip/for-features.js'
import type { Gossip } from '../../../gossip/index.js'

/** The longest request is an id in UTF-8. */
const maxFrameBytes = 4096

/**
 * Accepts channels from observers, such as the command line, while it has a subscriber. No member can connect to an
 * observer, so it cannot use messages. Those fail for the same reasons as these channels, and report the failure.
 */
export const serveObservers$ = (gossip: Gossip, service: string, accept: (channel: Channel) => ChannelEvents) =>
  new Observable<never>(() => {
    const channels = hostFor(gossip).openChannels({ service, maxFrameBytes, accept })
    channels.listening.catch(() => undefined)
    return channels.close
  }).pipe(catchError(() => EMPTY))
