import { AsyncSubject, filter, ReplaySubject, Subject } from 'rxjs'
import { inOrder } from '../runtime/in-order.js'
import type { NodeStatus } from './types.js'

const order: readonly NodeStatus['kind'][] = ['idle', 'joining', 'joined', 'draining', 'stopped']

/** The status of a node. A node may skip a status, but never returns to one. */
export class StatusStream {
  readonly #changes = new Subject<NodeStatus>()
  readonly #latest = new ReplaySubject<NodeStatus>(1)
  readonly #reached = { joined: new AsyncSubject<void>(), draining: new AsyncSubject<void>() }
  #current: NodeStatus = { kind: 'idle' }

  readonly status$ = this.#latest.asObservable()
  /** Emits once, also to later subscribers, and also if the node joins while it drains. */
  readonly joined$ = this.#reached.joined.asObservable()
  /** Emits once, also to later subscribers. The subscribers of `status$` come first. */
  readonly draining$ = this.#reached.draining.asObservable()
  readonly stopped$ = this.status$.pipe(filter(({ kind }) => kind === 'stopped'))

  constructor() {
    this.#changes.pipe(inOrder()).subscribe(this.#latest) // a subscriber may cause the next change
    this.#changes.next(this.#current)
  }

  get current(): NodeStatus {
    return this.#current
  }

  reach(status: NodeStatus): void {
    const { kind } = status
    if (order.indexOf(kind) > order.indexOf(this.#current.kind)) {
      this.#current = status
      this.#changes.next(status)
    }
    if (kind === 'stopped') this.#changes.complete()
    if (kind !== 'joined' && kind !== 'draining') return
    this.#reached[kind].next()
    this.#reached[kind].complete()
  }
}
