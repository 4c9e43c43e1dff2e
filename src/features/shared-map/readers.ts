import { catchError, EMPTY, Observable } from 'rxjs'
import { type Channel, type ChannelEvents, hostFor } from '../../gossip/for-features.js'
import { ConfigError } from '../../gossip/index.js'
import type { MapContext } from './context.js'
import { takeSlice, stringifyEntries } from './table/entries.js'

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Serves the map's entries to observers, such as the CLI, until unsubscribed. Members can't connect to an observer to
 * send it messages, so the observer opens a channel and we reply on that. We answer each frame with the next slice of
 * entries, and an empty slice marks the end.
 *
 * Throws a `ConfigError` if this node is itself an observer.
 */
export const serveReaders$ = ({ gossip, name, table, clockSteps }: MapContext): Observable<never> => {
  if (hostFor(gossip).settings.isObserver)
    throw new ConfigError(
      'an observer cannot hold a shared map; create the map on a cluster member, or read it with "grapevine-rx map"',
    )
  const accept = (channel: Channel): ChannelEvents => {
    const unsent = table.entries()
    const received = (): void => {
      const wallMs = clockSteps.wallMs()
      const entries = takeSlice(unsent).map((entry) => clockSteps.adjusted(entry))
      channel.write(Buffer.from(stringifyEntries(entries, wallMs)))
    }
    return { received, drained: () => undefined, closed: () => undefined }
  }
  // Ignore errors. Anything that breaks these channels also breaks the map's messages, and is reported there.
  return new Observable<never>(() => {
    const channels = hostFor(gossip).openChannels({ service: readerService(name), maxFrameBytes: 1, accept })
    channels.listening.catch(() => undefined)
    return channels.close
  }).pipe(catchError(() => EMPTY))
}
