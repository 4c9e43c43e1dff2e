/** How the processes of an entity type call each other. Each backend defines its own RPCs and topics with these types. */
import * as t from 'io-ts'

/**
 * A batch is full when its strings reach this length, in characters. Requests that grew with the backlog would delay
 * all other requests, and so make the backlog grow further.
 */
export const fullBatchLength = 64 * 1024

/** Payloads are plain JSON, so the guard of an io-ts codec is enough. It costs less CPU than `decode`. */
interface Guard<T> {
  readonly is: (json: unknown) => json is T
}

/** A request or a stream of `TypeMessages`. Each side checks the payloads that it receives. */
export interface Topic<Request = unknown, Response = unknown> {
  readonly name: string
  readonly request: Guard<Request>
  readonly response: Guard<Response>
}

/** A request that `RpcBatcher` sends in batches. */
export interface Rpc<Request = unknown, Response = unknown> extends Topic<Request, Response> {
  /** How long a batch may wait for the response to the previous batch. That wait gives a slow peer fewer, larger requests. */
  readonly maxDelayMs: number
}

/** The `maxDelayMs` of RPCs that run commands. */
export const commandDelayMs = 2

export type RequestOf<T> = T extends Topic<infer Request> ? Request : never
export type ResponseOf<T> = T extends Topic<unknown, infer Response> ? Response : never

/** The outcome of an RPC. */
export type Answer<T = undefined> =
  | { readonly kind: 'done'; readonly response: T }
  /** The RPC has had no effect, and never will. */
  | { readonly kind: 'refused' }
  /** The RPC may have had an effect. */
  | { readonly kind: 'inDoubt' }
  /** Like `inDoubt`, and the receiver ended or became unreachable while it handled the RPC. */
  | { readonly kind: 'gone' }

export const done: Answer = { kind: 'done', response: undefined }
export const refused: Answer<never> = { kind: 'refused' }
export const inDoubt: Answer<never> = { kind: 'inDoubt' }

/** Like `t.partial`, but its guard visits only the properties that are present. Most are absent, and looking those up is slow. */
export const partial = (props: t.Props): t.Mixed => {
  const codecs = new Map(Object.entries(props))
  const is = (json: unknown): json is object => {
    if (!t.UnknownRecord.is(json)) return false
    for (const key in json) if (json[key] !== undefined && codecs.get(key)?.is(json[key]) === false) return false
    return true
  }
  const { name, validate, encode } = t.partial(props)
  return new t.Type(name, is, validate, encode)
}

/** The codec of a read-only object with required and optional properties. */
// eslint-disable-next-line @typescript-eslint/no-generated-empty-object-type -- by default, no property is optional
export const struct = <Required extends t.Props, Optional extends t.Props = Record<never, never>>(
  required: Required,
  optional?: Optional,
) => {
  const codec: unknown = optional ? t.intersection([t.type(required), partial(optional)]) : t.type(required)
  return codec as t.Type<
    { readonly [K in keyof Required]: t.TypeOf<Required[K]> } & {
      readonly [K in keyof Optional]?: t.TypeOf<Optional[K]> | undefined
    }
  >
}

export const IdsPage = struct({
  ids: t.readonlyArray(t.string),
  /** Whether more ids follow the last one. If so, this page is sorted. */
  hasMore: t.boolean,
})
export type IdsPage = t.TypeOf<typeof IdsPage>
