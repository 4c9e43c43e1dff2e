import { Observable } from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import { ConfigError } from '../../gossip/index.js'
import type { MapContext } from './context.js'
import { takeSlice, stringifyEntries } from './entries.js'

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Lets an observer, such as the command line tool, read the entries while the result is subscribed to. Members cannot connect to an
 * observer, so it cannot use messages. Each frame from it is answered with the next slice, and an empty slice marks the end.
 *
 * Throws a `ConfigError` if this node is an observer itself.
 */
export const serveReaders$ = ({ gossip, name, namespace, table }: MapContext): Observable<never> => {
  const host = hostFor(gossip)
  if (host.settings.isObserver)
    throw new ConfigError('an observer cannot hold a shared map: use a member, or "grapevine-rx map"')
  return new Observable(() => {
    const channels = host.openChannels({
      service: readerService(name),
      maxFrameBytes: 1,
      accept: (channel) => {
        const unsent = table.entries()
        const sendSlice = (): void => {
          channel.write(Buffer.from(stringifyEntries(takeSlice(unsent), namespace.clock().wallMs)))
        }
        return { received: sendSlice, drained: () => undefined, closed: () => undefined }
      },
    })
    channels.listening.catch(() => undefined) // the messages of the map report it
    return channels.close
  })
}
