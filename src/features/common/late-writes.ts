import { catchError, concat, defer, EMPTY, endWith, ignoreElements, takeUntil } from 'rxjs'
import { hostFor, ignoreUncaughtLifecycleErrors$ } from '../../gossip/for-features.js'
import { type Gossip, LifecycleError, type Namespace } from '../../gossip/index.js'

const advice = 'finish before you close it or the node leaves, for example with gossip.delayLeave'

/** Refuses the application's writes to a feature that has closed. */
export class LateWrites {
  readonly #refusals = new WeakSet<object>()
  #hasRefused = false

  constructor(
    private readonly gossip: Gossip,
    private readonly namespace: Namespace,
  ) {}

  /**
   * Throws a `LifecycleError`. The first refusal is also reported, because a shutdown ignores these errors if nobody
   * catches them.
   */
  refuse(problem: string, cause: unknown = this.gossip.statusDetails.reason): never {
    const error = new LifecycleError(`${problem}; ${advice}`, { cause })
    this.#refusals.add(error)
    if (this.#hasRefused) throw error
    this.#hasRefused = true
    if (hostFor(this.gossip).isLeaving()) this.#protectGoodbye()
    this.namespace.report({ kind: 'write-refused', message: error.message })
    throw error
  }

  /** Keeps our refusals from crashing the process until `leave` resolves, or peers would see this node fail. */
  #protectGoodbye(): void {
    const { gossip } = this
    // Once the node has stopped, `stop` only waits for its connections to close.
    const closed$ = defer(() => gossip.stop()).pipe(catchError(() => EMPTY))
    const left$ = concat(gossip.status$, closed$).pipe(ignoreElements(), endWith('left'))
    ignoreUncaughtLifecycleErrors$((error) => this.#refusals.has(error))
      .pipe(takeUntil(left$))
      .subscribe()
  }
}
