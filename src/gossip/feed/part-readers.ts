// Tells a feed whether its client is keeping up with a multi-part message. The answer travels with the part, because
// the application's operators sit between the feed and the response.
import { NEVER, type Observable } from 'rxjs'
import type { ClusterFeedMessage } from './message.js'

/** The stream that forwards a part to a client. */
export interface PartReader {
  /** Whether earlier parts are still waiting to be sent. */
  readonly isCongested: () => boolean
  /** Emits when everything has been sent. */
  readonly drained$: Observable<unknown>
}

const readers = new WeakMap<ClusterFeedMessage, PartReader>()

/** Stands in for the readers of a shared feed, so that one stalled client can't hold up the others. */
const severalReaders: PartReader = { isCongested: () => false, drained$: NEVER }

export const addReader = (part: ClusterFeedMessage, reader: PartReader): void =>
  void readers.set(part, readers.has(part) ? severalReaders : reader)

export const readerOf = (part: ClusterFeedMessage): PartReader | undefined => readers.get(part)
