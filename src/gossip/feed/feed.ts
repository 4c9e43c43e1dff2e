import { type Observable, type Subscriber, Subscription } from 'rxjs'
import type { Gossip } from '../node/contract/types.js'
import { captureContext } from '../../lib/async-context.js'
import { memoizeByIdentity } from '../../lib/memoize.js'
import { stackOf } from '../../lib/show.js'
import { Backlog } from './backlog.js'
import { FeedQueue, type LaneName } from './feed-queue.js'
import { type ClusterFeedMessage, feedVersion } from './message.js'
import type { MessageParts } from './message-parts.js'
import { type PartReader, readerOf } from './part-readers.js'

/**
 * The keep-alive to send, depending on what was sent last. `hasMore` stops the client from rendering half a message, or
 * an empty state before its snapshot arrives.
 */
const keepAliveAfter = {
  nothing: { format: feedVersion, kind: 'all', hasMore: true },
  part: { kind: 'changes', hasMore: true },
  message: { kind: 'changes' },
} satisfies Record<string, ClusterFeedMessage>

/**
 * How many changes may pile up while we wait for a client to read a multi-part message. Beyond that, we send the rest
 * anyway, and leave it to `sendEvents` to disconnect a client that's too far behind.
 */
const maxWaitingChanges = 10_000

/** Whether a message has nothing but its `kind`. */
const isEmptyMessage = (message: ClusterFeedMessage): boolean => Object.keys(message).length === 1

const servicesOf = memoizeByIdentity((gossip: Gossip) => {
  const namespace = gossip.namespace('feed')
  return { namespace, queue: new FeedQueue(namespace.scheduler, namespace.clock) }
})

/**
 * One subscriber's feed. Sends a snapshot, then flushes the backlog as changes arrive. Multi-part messages go out at
 * most one part per event loop turn, and are never interleaved.
 *
 * Scheduling uses the node's shared queue, because RxJS operators would cost too much memory and time with thousands of
 * clients.
 */
export class Feed {
  readonly backlog: Backlog
  readonly #services: ReturnType<typeof servicesOf>
  readonly #context = captureContext()
  readonly #catchUps: (() => void)[] = []
  #unfinished: MessageParts | undefined
  /** The reader of the last part, while its message is unfinished. */
  #reader: PartReader | undefined
  /** Waits for a congested reader to catch up. */
  #waiting: Subscription | undefined
  #lastSent: keyof typeof keepAliveAfter = 'nothing'
  #hasReportedFilter = false

  constructor(
    gossip: Gossip,
    private readonly subscriber: Subscriber<ClusterFeedMessage>,
  ) {
    this.#services = servicesOf(gossip)
    this.backlog = new Backlog(this.#services.namespace.clock, () => this.#schedule('changes', this.#sendChanges))
  }

  /** Calls `follow`, which fills the backlog, and sends the snapshot. */
  open(follow: () => void): void {
    const { queue } = this.#services
    const begin = (): void => {
      this.#run(follow, undefined)
      // By filling the backlog, `follow` scheduled a flush, but the snapshot covers everything it added. Cancel that
      // flush, or it would send the first real change before the change's batching delay is up.
      queue.delete(this.#sendChanges)
      this.#run(this.#sendPart, 'all')
    }
    this.#schedule('keepAlive', this.#keepAlive)
    queue.admit(begin)
    this.subscriber.add(() => {
      for (const task of [begin, this.#sendChanges, this.#continue, this.#keepAlive]) queue.delete(task)
    })
  }

  /** Calls `action` in the subscriber's context for each value until the feed ends. An error ends only this feed. */
  watch<T>(source$: Observable<T>, action: (value: T) => void): Subscription {
    return this.watchWithoutContext(source$, (value) => this.#run(action, value))
  }

  /** A cheaper `watch` for actions that don't run application code. */
  watchWithoutContext<T>(source$: Observable<T>, action: (value: T) => void): Subscription {
    if (this.subscriber.closed) return Subscription.EMPTY
    const subscription = source$.subscribe({ next: action, error: this.#fail })
    this.subscriber.add(subscription)
    return subscription
  }

  /**
   * Registers a callback that runs before each message, once the previous message has been fully sent. The callback may
   * add to the backlog.
   */
  betweenMessages(catchUp: () => void): void {
    this.#catchUps.push(catchUp)
  }

  /**
   * Runs an application filter. If it throws, we return `false` to hide the entry. Failing the feed instead would let
   * one user's bad entry end the feed of everyone who watches it. Only the feed's first error is reported, since a
   * filter may throw for every entry.
   */
  guard<T>(runFilter: () => T): T | false {
    try {
      return runFilter()
    } catch (cause) {
      if (this.#hasReportedFilter) return false
      this.#hasReportedFilter = true
      const message = `a feed's codec, "select" or "keys" function failed, so the affected entries are hidden: ${stackOf(cause)}`
      this.#services.namespace.report({ kind: 'handler-failed', message })
      return false
    }
  }

  readonly #sendChanges = (): void => {
    if (this.#unfinished === undefined) this.#continue()
  }

  /** Sends the next part once the client has room for it, so a slow client doesn't hold a copy of the whole state. */
  readonly #continue = (): void => {
    this.#waiting?.unsubscribe()
    if (this.#reader?.isCongested() !== true || this.backlog.size >= maxWaitingChanges)
      return this.#run(this.#sendPart, 'changes')
    // Come back to check the backlog's size, unless the client catches up first.
    this.#schedule('changes', this.#continue)
    this.#waiting = this.watchWithoutContext(this.#reader.drained$, () => {
      this.#services.queue.delete(this.#continue)
      this.#scheduleRest()
    })
  }

  readonly #keepAlive = (): void => {
    this.#schedule('keepAlive', this.#keepAlive)
    // Run the `betweenMessages` callbacks even if there's nothing to send. Each presence topic holds on to its last
    // list until they run, so a quiet feed would otherwise keep outdated lists in memory.
    if (this.#unfinished === undefined && this.backlog.isEmpty) this.#run(this.#catchUp, undefined)
    this.#run((message) => this.subscriber.next(message), { ...keepAliveAfter[this.#lastSent] })
  }

  readonly #fail = (cause: unknown): void => this.#context.runInAsyncScope(() => this.subscriber.error(cause))

  #sendPart(kind: ClusterFeedMessage['kind']): void {
    this.#unfinished ??= this.#takeBacklog(kind)
    const part = this.#unfinished.read()
    if (this.#unfinished.isFinished) {
      this.backlog.finish(this.#unfinished)
      this.#unfinished = undefined
      if (!this.backlog.isEmpty) this.#schedule('changes', this.#sendChanges)
    } else {
      this.#scheduleRest()
    }
    if (part === undefined || isEmptyMessage(part)) return
    this.#lastSent = part.hasMore === true ? 'part' : 'message'
    this.subscriber.next(part)
    this.#reader = readerOf(part)
  }

  #scheduleRest(): void {
    this.#schedule(this.#unfinished?.kind === 'all' ? 'restOfSnapshot' : 'restOfChanges', this.#continue)
  }

  #takeBacklog(kind: ClusterFeedMessage['kind']): MessageParts {
    this.#catchUp()
    return this.backlog.take(kind)
  }

  #catchUp(): void {
    for (const catchUp of this.#catchUps) catchUp()
  }

  #schedule(lane: LaneName, task: () => void): void {
    if (!this.subscriber.closed) this.#services.queue.add(lane, task)
  }

  #run<T>(action: (value: T) => void, value: T): void {
    if (this.subscriber.closed) return
    try {
      this.#context.runInAsyncScope(action, this, value)
    } catch (cause) {
      this.#fail(cause)
    }
  }
}
