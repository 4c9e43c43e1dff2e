import { Observable } from 'rxjs'

/** Wraps an application's stream so that teardown errors go to `failed` instead of stopping the node. */
export const withSafeTeardown$ = <T>(source$: Observable<T>, failed: (cause: unknown) => void): Observable<T> =>
  new Observable((subscriber) => {
    // Don't pass `subscriber` directly. RxJS would attach the source's teardown to it and run it outside the `try`
    // below.
    const subscription = source$.subscribe({
      next: (value) => subscriber.next(value),
      error: (cause: unknown) => subscriber.error(cause),
      complete: () => subscriber.complete(),
    })
    return () => {
      try {
        subscription.unsubscribe()
      } catch (cause) {
        failed(cause)
      }
    }
  })
