import { Observable, type SchedulerLike, type Subscriber } from 'rxjs'

/** A bundle leaves early at this length, to stay far below the largest payload. */
const maxBundleLength = 1024 * 1024

interface Bundle<Q, R> {
  readonly items: Q[]
  readonly subscribers: Subscriber<R>[]
  length: number
}

/**
 * Sends the items that one turn of the event loop has for a destination in one request, because a request costs more than the commands in
 * it. Each item gets its part of the response, or `failure`. The items of a destination keep their order.
 */
export const bundled = <Q, R>(
  request$: (destination: string, items: readonly Q[]) => Observable<readonly R[]>,
  failure: R,
  scheduler: SchedulerLike,
): ((destination: string, item: Q, length: number) => Observable<R>) => {
  const open = new Map<string, Bundle<Q, R>>()
  const send = (destination: string): void => {
    const bundle = open.get(destination)
    if (bundle === undefined) return
    open.delete(destination)
    const answer = (results: readonly R[]): void =>
      bundle.subscribers.forEach((subscriber, i) => {
        subscriber.next(results[i] ?? failure)
        subscriber.complete()
      })
    request$(destination, bundle.items).subscribe({ next: answer, error: () => answer([]) })
  }
  return (destination, item, length) =>
    new Observable((subscriber) => {
      if (open.size === 0) scheduler.schedule(() => [...open.keys()].forEach(send))
      const bundle = open.get(destination) ?? { items: [], subscribers: [], length: 0 }
      open.set(destination, bundle)
      bundle.items.push(item)
      bundle.subscribers.push(subscriber)
      if ((bundle.length += length) >= maxBundleLength) send(destination)
    })
}
