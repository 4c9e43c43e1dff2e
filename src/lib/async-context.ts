/**
 * Node carries the stores of `AsyncLocalStorage` along timers, sockets and promises. The node shares these among all requests of an
 * application, so a callback would otherwise see the store of whichever request started a timer or a connection.
 */
import { AsyncResource } from 'node:async_hooks'
import { type MonoTypeOperatorFunction, Observable } from 'rxjs'

const resourceType = 'grapevine-rx'

/**
 * A resource inherits the stores of the code that creates it, and a framework may load this module during a request. Node has no API
 * that leaves all stores, so this clears the properties that hold them: `kResourceStore` up to Node 22, and `context_frame` since.
 */
const createEmptyContext = (): AsyncResource => {
  const resource = new AsyncResource(resourceType)
  for (const key of Object.getOwnPropertySymbols(resource)) {
    if (key.description === 'kResourceStore' || key.description === 'context_frame')
      Reflect.set(resource, key, undefined)
  }
  return resource
}

const emptyContext = createEmptyContext()

/** Up to Node 22, `enterWith` changes the current resource for good. With a resource for each call, its store ends with the call. */
const inNewResource = <T>(action: () => T): T => new AsyncResource(resourceType).runInAsyncScope(action)

/** Calls a function outside the context of the current request. The timers, sockets and promises that it creates stay outside, too. */
export const inEmptyContext = <T>(action: () => T): T =>
  emptyContext.runInAsyncScope(inNewResource<T>, undefined, action)

/** The context of this call, in which `runInAsyncScope` runs later work. */
export const captureContext = (): AsyncResource => new AsyncResource(resourceType)

/** Runs the later operators and the subscriber in the context in which they subscribed. */
export const inContextOfSubscriber =
  <T>(): MonoTypeOperatorFunction<T> =>
  (source$) =>
    new Observable((subscriber) => {
      const context = captureContext()
      return source$.subscribe({
        next: (value) => context.runInAsyncScope(() => subscriber.next(value)),
        error: (error: unknown) => context.runInAsyncScope(() => subscriber.error(error)),
        complete: () => context.runInAsyncScope(() => subscriber.complete()),
      })
    })
