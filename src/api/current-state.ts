import { defer, map, merge, type Observable, of, type OperatorFunction } from 'rxjs'
import { inOrder } from '../runtime/in-order.js'

/**
 * Emits the current state at once, then the new state after each change. `read` reads the state; it gets the change, or `undefined`
 * for the first emission.
 *
 * Changes that a new subscriber causes while it receives the current state wait until it has received it.
 */
export const currentState =
  <C, T>(read: (change: C | undefined) => T): OperatorFunction<C, T> =>
  (changes$: Observable<C>) =>
    defer(() => merge(changes$, of(undefined)).pipe(map(read), inOrder()))
