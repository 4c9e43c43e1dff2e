// A subscription starts from what reads show. The map can't tell `retry` from a pipe that reads and then subscribes.
import { createSharedMap, type SharedMapChange } from 'grapevine-rx/shared-map'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { catchError, concatMap, defer, EMPTY, type Observable, of, retry, tap } from 'rxjs'

type Pipe = (changes$: Observable<SharedMapChange>, handle: (change: SharedMapChange) => void) => Observable<unknown>

/** Runs a pipe whose handler writes a key and then throws. Returns the keys it handled and each subscription's reads. */
const run = (pipe: Pipe) => {
  const cluster = new SimulatedCluster()
  const map = createSharedMap(cluster.start('a'), 'orders')
  cluster.advanceBy(5000)
  const handled: string[] = []
  const reads: string[][] = []
  const changes$ = defer(() => {
    reads.push([...map.keys()].toSorted())
    return map.changes$
  })
  const handle = ({ key }: SharedMapChange): void => {
    handled.push(key)
    if (key !== 'order') return
    map.set('receipt', 1)
    throw new Error('the printer is jammed')
  }
  pipe(changes$, handle).subscribe()
  map.set('order', 1)
  map.set('refund', 1)
  return { handled, reads }
}

test("a pipe that resubscribes to changes$ finds a queued change in its reads, and isn't sent it again", () => {
  expect(run((changes$, handle) => changes$.pipe(tap(handle), retry()))).toEqual({
    handled: ['order', 'refund'],
    reads: [[], ['order', 'receipt']],
  })
})

test('a pipe that catches errors per change handles every change', () => {
  const pipe: Pipe = (changes$, handle) =>
    changes$.pipe(
      concatMap((change) =>
        of(change).pipe(
          tap(handle),
          catchError(() => EMPTY),
        ),
      ),
    )
  expect(run(pipe).handled).toEqual(['order', 'receipt', 'refund'])
})
