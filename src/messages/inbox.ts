import { Subject } from 'rxjs'
import type { Accept } from './connections.js'
import type { Context } from './context.js'
import type { Content } from './envelope.js'
import { Incoming, type Sender } from './incoming.js'
import type { Received } from './types.js'

/** The node remembers the connection numbers of this many processes. */
const maxRuns = 32_768

/** All connections over which peers send to this node. */
export class Inbox {
  readonly #open = new Set<Incoming>()
  /** The number of the latest connection of each run. The run that connected last is at the end. */
  readonly #latest = new Map<string, number>()
  readonly #received = new Subject<Received<Content>>()

  readonly received$ = this.#received.asObservable()

  constructor(private readonly context: Context) {
    context.directory.changes$.subscribe(() => this.#open.forEach((incoming) => incoming.checkDirectory()))
  }

  readonly accept: Accept = (connection, caller) => {
    const incoming: Incoming = new Incoming(connection, caller, this.context, {
      introduced: (sender) => this.#replaceEarlier(sender),
      received: (peer, value) => this.#received.next({ peer, value }),
      closed: () => this.#open.delete(incoming),
    })
    this.#open.add(incoming)
    return incoming
  }

  close(): void {
    for (const incoming of this.#open) incoming.close('the receiver is closing')
    this.#received.complete()
  }

  /** Only the latest connection of a process counts. This keeps its messages in order, and refuses recordings. */
  #replaceEarlier({ endpoint: { run }, connection }: Sender): void {
    const why = 'there is a later connection'
    if (connection <= (this.#latest.get(run) ?? 0)) throw new Error(why)
    for (const incoming of this.#open) if (incoming.run === run) incoming.close(why)
    this.#latest.delete(run)
    this.#latest.set(run, connection)
    const [oldest = run] = this.#latest.keys()
    if (this.#latest.size > maxRuns) this.#latest.delete(oldest)
  }
}
