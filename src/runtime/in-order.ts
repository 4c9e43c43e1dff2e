import {
  map,
  type MonoTypeOperatorFunction,
  Observable,
  type Observer,
  type OperatorFunction,
  ReplaySubject,
  takeUntil,
} from 'rxjs'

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
      // Unlike a returned subscription, this also stops a source that emits synchronously.
      const unsubscribed = new ReplaySubject<void>(1)
      subscriber.add(() => unsubscribed.next())
      source$.pipe(takeUntil(unsubscribed)).subscribe(through(deliveryQueue(), subscriber))
    })
}

/**
 * Emits the current state at once, then the new state after each change of a hot source, one at a time like `inOrder`. `read` reads
 * the state; it gets the change, or `undefined` for the first emission.
 *
 * It does not combine `merge` and `inOrder`, because that takes several times the memory, and an application may follow 10,000 keys.
 */
export function currentState<C, T>(read: (change: C | undefined) => T): OperatorFunction<C, T> {
  return (changes$) =>
    new Observable<T>((subscriber) => {
      const enqueue = deliveryQueue()
      // Inside the queue, so that the changes which a new subscriber causes wait until it has received the current state.
      enqueue(() => {
        subscriber.add(changes$.pipe(map((change) => read(change))).subscribe(through(enqueue, subscriber)))
        subscriber.next(read(undefined))
      })
    })
}

type Enqueue = (delivery: () => void) => void

/** Runs each delivery at once, or after the running and the waiting ones. */
const deliveryQueue = (): Enqueue => {
  const waiting: (() => void)[] = []
  let isDelivering = false
  return (delivery) => {
    if (isDelivering) return void waiting.push(delivery)
    isDelivering = true
    delivery()
    // Not `shift`, which moves all other items of a long array.
    while (waiting.length > 0) for (const next of waiting.splice(0)) next()
    isDelivering = false
  }
}

const through = <T>(enqueue: Enqueue, observer: Observer<T>): Observer<T> => ({
  next: (value) => enqueue(() => observer.next(value)),
  error: (cause: unknown) => enqueue(() => observer.error(cause)),
  complete: () => enqueue(() => observer.complete()),
})
