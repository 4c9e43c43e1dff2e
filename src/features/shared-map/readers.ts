import type { Observable } from 'rxjs'
import { hostFor } from '../../gossip/for-features.js'
import { ConfigError } from '../../gossip/index.js'
import { handle } from '../../lib/pure/operators.js'
import { serveObservers$ } from '../common/observers.js'
import type { MapContext } from './context.js'
import { takeSlice, stringifyEntries } from './entries.js'

export const readerService = (name: string): string => `map-reader:${name}`

/**
 * Lets an observer, such as the command line tool, read the entries while the result is subscribed to.
 * Each frame from it is answered with the next slice, and an empty slice marks the end.
 *
 * Throws a `ConfigError` if this node is an observer itself.
 */
export const serveReaders$ = ({ gossip, name, namespace, table }: MapContext): Observable<never> => {
  if (hostFor(gossip).settings.isObserver)
    throw new ConfigError('an observer cannot hold a shared map: use a member, or "grapevine-rx map"')
  return serveObservers$(gossip, readerService(name), (requests$) => {
    const unsent = table.entries()
    return requests$.pipe(handle((_, emit) => emit(stringifyEntries(takeSlice(unsent), namespace.clock().wallMs))))
  })
}
