import { catchError, EMPTY, Observable } from 'rxjs'
import { type Channel, type ChannelEvents, hostFor } from '../../gossip/for-features.js'
import { ConfigError } from '../../gossip/index.js'
import type { MapContext } from './context.js'
import { takeSlice, stringifyEntries } from './table/entries.js'

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Lets an observer, such as the command line tool, read the entries while the result is subscribed to.
 * No member can connect to an observer, so it uses a channel instead of messages.
 * Each frame from it is answered with the next slice, and an empty slice marks the end.
 *
 * Throws a `ConfigError` if this node is an observer itself.
 */
export const serveReaders$ = ({ gossip, name, namespace, table }: MapContext): Observable<never> => {
  if (hostFor(gossip).settings.isObserver)
    throw new ConfigError('an observer cannot hold a shared map: use a member, or "grapevine-rx map"')
  const accept = (channel: Channel): ChannelEvents => {
    const unsent = table.entries()
    const received = (): void =>
      void channel.write(Buffer.from(stringifyEntries(takeSlice(unsent), namespace.clock().wallMs)))
    return { received, drained: () => undefined, closed: () => undefined }
  }
  // The messages of the map fail for the same reasons as these channels, and report the failure.
  return new Observable<never>(() => {
    const channels = hostFor(gossip).openChannels({ service: readerService(name), maxFrameBytes: 1, accept })
    channels.listening.catch(() => undefined)
    return channels.close
  }).pipe(catchError(() => EMPTY))
}
