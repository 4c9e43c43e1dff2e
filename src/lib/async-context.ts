/**
 * Node carries the stores of `AsyncLocalStorage` along timers, sockets and promises. The node shares these among all requests of an
 * application, so a callback would otherwise see the store of whichever request started a timer or a connection.
 */
import { AsyncResource } from 'node:async_hooks'
import type { Observer } from 'rxjs'

/** It has the context in which this module was loaded, which precedes the requests of an application. */
const emptyContext = new AsyncResource('grapevine-rx')

/** Calls a function outside the context of the current request. The timers, sockets and promises that it creates stay outside, too. */
export const inEmptyContext = <T>(action: () => T): T => emptyContext.runInAsyncScope(action)

/** An observer that always runs in the context of this call. */
export const boundToContext = <T>(observer: Observer<T>): Observer<T> => {
  const context = new AsyncResource('grapevine-rx')
  return {
    next: (value) => context.runInAsyncScope(() => observer.next(value)),
    error: (error: unknown) => context.runInAsyncScope(() => observer.error(error)),
    complete: () => context.runInAsyncScope(() => observer.complete()),
  }
}
