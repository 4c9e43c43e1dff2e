import type { Observable } from 'rxjs'

/**
 * Puts spans around commands and event handlers. `entityTracing` of `grapevine-rx/opentelemetry` implements it.
 *
 * A `traceparent` identifies the span of a command in the format of W3C Trace Context. It is stored with the events of
 * that command, because their handlers may run much later, and on another process.
 */
export interface EntityTracing {
  /** Runs in the context of the application's call. It must call `dispatch` once, synchronously, and pass its result on. */
  command(
    command: { readonly type: string; readonly id: string; readonly name: string },
    dispatch: (traceparent: string | undefined) => Promise<unknown>,
  ): Promise<unknown>
  /** Mirrors `attempt$`, which calls the handler when it is subscribed, and errors if the handler fails or times out. */
  handler$(
    event: {
      readonly type: string
      readonly id: string
      readonly kind: string
      readonly key: string
      readonly attempt: number
      readonly traceparent: string | undefined
    },
    attempt$: Observable<unknown>,
  ): Observable<unknown>
}
