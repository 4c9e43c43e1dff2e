import { type MonoTypeOperatorFunction, Observable, ReplaySubject, takeUntil } from 'rxjs'

/**
 * Delivers one notification at a time. A notification that arrives during a delivery waits until that delivery has ended.
 *
 * A subscriber may therefore write to the source. Without this operator, a second subscriber would see the write before its cause.
 *
 * It works like `observeOn(queueScheduler)`, but has its own queue. The queue of that scheduler is global, so the application and
 * other nodes in the process could delay a delivery.
 */
export function inOrder<T>(): MonoTypeOperatorFunction<T> {
  return (source$) =>
    new Observable<T>((subscriber) => {
      const queue: (() => void)[] = []
      const enqueue = (delivery: () => void): void => {
        if (queue.push(delivery) > 1) return // the loop below is running and will reach it
        while (queue.length > 0) {
          queue[0]?.()
          queue.shift()
        }
      }
      // Unlike a returned subscription, this also stops a source that emits synchronously.
      const unsubscribed = new ReplaySubject<void>(1)
      subscriber.add(() => unsubscribed.next())
      source$.pipe(takeUntil(unsubscribed)).subscribe({
        next: (value) => enqueue(() => subscriber.next(value)),
        error: (cause: unknown) => enqueue(() => subscriber.error(cause)),
        complete: () => enqueue(() => subscriber.complete()),
      })
    })
}
