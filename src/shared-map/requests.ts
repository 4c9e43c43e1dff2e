import * as t from 'io-ts'
import type { TopicsOf } from '../messages/index.js'
import { entriesCodecOf } from './entries.js'
import { buckets } from './entry-table.js'

const hashes = t.refinement(
  t.unknown,
  (json): json is Buffer => Buffer.isBuffer(json) && json.length === 4 * buckets.length,
)

/** A response names the holder that gives it, and the time on its wall clock. */
const responder = t.type({ id: t.number, wallMs: t.number })
const response = <P extends t.Props>(props: P) => t.intersection([responder, t.partial(props)])

/** The requests between the holders of a map. Each may safely arrive twice. */
const schemaWith = (entriesCodec: ReturnType<typeof entriesCodecOf>) => ({
  compare: {
    /** A node that catches up introduces itself with its `id`. */
    request: t.intersection([t.type({ root: t.number }), t.partial({ id: t.number })]),
    response: response({
      /** Left out if the roots are equal. */
      hashes,
      /** After an introduction: the holders that the asker may not know from gossip. */
      replicas: t.array(t.type({ name: t.string, id: t.number })),
      /** After an introduction, and only from a holder with a full copy. */
      purgedUntilMs: t.number,
    }),
  },
  pull: {
    request: t.type({
      /** Pairs of a bucket and the asker's hash of it. With `null` for the hash, it wants the bucket in any case. */
      wanted: t.array(t.tuple([t.number, t.union([t.number, t.null])])),
      /** The first key that it wants of the first bucket. */
      from: t.string,
    }),
    /** `next` is the first key that did not fit, and the `from` of the next request. */
    response: response({ entries: entriesCodec, next: t.string }),
  },
  /** The response has the entries that win over these. */
  confirm: { request: entriesCodec, response: response({ entries: entriesCodec }) },
  /** Each write goes to each holder, so the response is only that holder's id. */
  push: { request: entriesCodec, response: t.number },
  /** The request is the id of the asker. The holder compares with the asker, and then responds with its own id. */
  fetch: { request: t.number, response: t.number },
})

/** @param wallMs The clock that turns the expiry of an entry into a duration, and back. */
export const requestSchemaOf = (wallMs: () => number) => schemaWith(entriesCodecOf(wallMs))

export type MapRequests = TopicsOf<ReturnType<typeof requestSchemaOf>>
export type Responder = t.TypeOf<typeof responder>
