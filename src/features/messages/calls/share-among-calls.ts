import { Observable, type Subscriber, type Subscription } from 'rxjs'

/**
 * Like `share`, but unsubscribing takes constant time. A `Subject` keeps its subscribers in an array, so removing
 * thousands of waiting calls would take quadratic time. The source's completion isn't passed on.
 */
export const sharedAmongCalls$ = (source$: Observable<unknown>): Observable<void> => {
  const subscribers = new Set<Subscriber<void>>()
  let connection: Subscription | undefined
  const emit = (): void => {
    for (const subscriber of [...subscribers]) subscriber.next()
  }
  return new Observable((subscriber) => {
    connection ??= source$.subscribe(emit)
    subscribers.add(subscriber)
    return () => {
      subscribers.delete(subscriber)
      if (subscribers.size > 0) return
      connection?.unsubscribe()
      connection = undefined
    }
  })
}
