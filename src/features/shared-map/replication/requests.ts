import * as t from 'io-ts'
import type { TopicsOf } from '../../messages/for-features.js'
import { listOf } from '../../common/guards.js'
import type { entriesCodecOf } from '../table/entries.js'
import { buckets } from '../table/entry-table.js'

type EntriesCodec = ReturnType<typeof entriesCodecOf>

const hashes = t.refinement(
  t.unknown,
  (json): json is Buffer => Buffer.isBuffer(json) && json.length === 4 * buckets.length,
)

/** A response names the replica that gives it, its store, and the time on its wall clock. */
const responder = t.intersection([t.type({ id: t.number, wallMs: t.number }), t.partial({ storeId: t.string })])
const response = <P extends t.Props>(props: P) => t.intersection([responder, t.partial(props)])

/** Entries travel with the store id of their sender, because gossip may not show that id yet. */
const writes = (entries: EntriesCodec) => t.intersection([t.type({ entries }), t.partial({ storeId: t.string })])

/** The hashes of a request and of its response cover the entries that expire after this time. Default: the horizon of the responder. */
const horizon = t.partial({ horizonMs: t.number })

/** The RPCs between the replicas of a map. All of them are idempotent. */
export const requestSchemaOf = (entriesCodec: EntriesCodec) => ({
  compare: {
    /** A node that catches up sends its `id`, which adds it to the replica set of the responder. */
    request: t.intersection([t.type({ root: t.number }), t.partial({ id: t.number, storeId: t.string }), horizon]),
    response: response({
      /** Left out if the roots are equal. */
      hashes,
      /** Set if the responder has the entries of its store. During an outage, the caller can become ready from them. */
      hasStoredEntries: t.boolean,
      /** Only for a request with an `id`: set while the responder catches up, so it may not know all replicas. */
      isCatchingUp: t.boolean,
      /** Only for a request with an `id`: the replicas that the caller may not know from gossip yet. */
      replicas: listOf(t.type({ name: t.string, id: t.number })),
      /** Only for a request with an `id`, and only from a replica with a full copy. */
      purgedUntilMs: t.number,
    }),
  },
  pull: {
    request: t.intersection([
      t.type({
        /** Pairs of a bucket and the caller's hash of it. With `null` for the hash, it wants the bucket in any case. */
        wanted: listOf(t.tuple([t.number, t.union([t.number, t.null])])),
        /** The first key that it wants of the first bucket. */
        from: t.string,
      }),
      horizon,
    ]),
    /** `next` is the first key that did not fit, and the `from` of the next request. */
    response: response({ entries: entriesCodec, next: t.string }),
  },
  /** The response has the entries that win over these. */
  confirm: { request: writes(entriesCodec), response: response({ entries: entriesCodec }) },
  /** The response is only the id of the replica, because this is the most frequent RPC. */
  push: { request: writes(entriesCodec), response: t.number },
  /** The request is the id of the caller. The replica compares with the caller, and then responds with its own id. */
  fetch: { request: t.number, response: t.number },
})

export type MapRequests = TopicsOf<ReturnType<typeof requestSchemaOf>>
export type Responder = t.TypeOf<typeof responder>
