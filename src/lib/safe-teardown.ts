import { Observable } from 'rxjs'

/** A stream of the application whose teardown cannot stop the node: `failed` gets the error. */
export const withSafeTeardown$ = <T>(source$: Observable<T>, failed: (cause: unknown) => void): Observable<T> =>
  new Observable((subscriber) => {
    // A subscriber of its own, so that the error arrives here.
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
