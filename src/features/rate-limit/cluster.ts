import { BehaviorSubject, combineLatest, type Observable, Subscription, timer } from 'rxjs'
import { uptimeMsOf } from '../../lib/pure/clock.js'
import { RateLimiter } from '../../lib/pure/pacing.js'
import type { Gossip, Namespace, Peer, PeerName } from '../../gossip/index.js'
import { isExiting, versionOf } from '../../gossip/for-features.js'
import { show } from '../../lib/show.js'
import { nextStart$ } from '../common/start.js'
import { createFeatureMessages, type TopicsOf, type TypedMessages } from '../messages/for-features.js'
import { rateLimitFormat, registration, schema } from './protocol.js'

/** A live process that shares this rate limit. */
export interface Member extends Pick<Peer, 'name' | 'zone' | 'isReady'> {
  readonly id: number
  readonly isLeaving: boolean
  readonly isStandingDown: boolean
}

/** Tracks the processes that share a rate limit and provides messaging between them. */
export class Cluster {
  readonly node: Namespace
  readonly messages: TypedMessages<TopicsOf<typeof schema>>
  /** Unsubscribed when the store closes or the node stops. */
  readonly subscriptions = new Subscription()
  /** Why we suspect that processes outside `members` are counting the same keys, or `undefined` if we don't. */
  splitReason: string | undefined
  #id: number
  #isClosing = false
  readonly #warnings = new RateLimiter({ intervalMs: 10_000 })
  readonly #members = new BehaviorSubject<readonly Member[]>([])

  /** Emits the members, including this process, on subscription and whenever they may have changed. */
  readonly members$ = this.#members.asObservable()

  /** @param channel Used as both the registration's gossip key and the message namespace. */
  constructor(
    readonly gossip: Gossip,
    private readonly channel: string,
    private readonly name: string,
    readonly timeoutMs: number,
  ) {
    this.messages = createFeatureMessages(gossip, { namespace: channel, schema })
    this.node = gossip.namespace('rate-limit')
    this.#id = this.randomId()
    this.register({ isClosing: false })
    this.subscriptions.add(nextStart$(gossip).subscribe(() => this.renewId()))
    this.subscriptions.add(
      combineLatest([gossip.members$, this.node.values$(channel)]).subscribe(() => this.#readMembers()),
    )
    this.subscriptions.add(gossip.status$.subscribe({ complete: () => this.subscriptions.unsubscribe() }))
    this.subscriptions.add(() => {
      if (gossip.status !== 'stopped') this.node.delete(channel)
      this.#members.next([])
    })
  }

  get members(): readonly Member[] {
    return this.#members.value
  }

  member(name: PeerName | undefined): Member | undefined {
    return this.members.find((member) => member.name === name)
  }

  isSelf(name: PeerName | undefined): boolean {
    return name !== undefined && name === this.gossip.name
  }

  renewId(): void {
    this.#id = this.randomId()
    this.register({ isClosing: this.#isClosing })
  }

  register({ isClosing }: { readonly isClosing: boolean }): void {
    this.#isClosing = isClosing
    if (!this.subscriptions.closed)
      this.node.set(this.channel, { format: rateLimitFormat.version, id: this.#id, isClosing })
  }

  nowMs(): number {
    return Math.floor(uptimeMsOf(this.node.clock()))
  }

  timer$(delayMs: number): Observable<unknown> {
    return timer(delayMs, this.node.scheduler)
  }

  randomId(): number {
    return Math.floor(this.node.random() * 2 ** 30)
  }

  warn(reason: string): void {
    if (!this.#warnings.tryAcquire(this.name, this.nowMs())) return
    const message = `rate limit ${show(this.name)} is counting some requests locally, so it may allow too many: ${reason}`
    this.node.report({ kind: 'rate-limit-local', key: this.name, message })
  }

  #readMembers(): void {
    const registered = [...this.gossip.members.values()].filter(
      ({ name }) => this.node.value(name, this.channel) !== undefined,
    )
    const live = registered.filter(({ status }) => status === 'alive')
    // Failed processes may still be counting on the other side of a partition. Ignore those that failed before the
    // latest join, since they probably crashed and have been replaced.
    const lastJoinMs = Math.max(...live.map(({ since }) => since))
    const failed = registered.filter(({ status, since }) => status === 'failed' && since >= lastJoinMs)
    this.splitReason = failed.length >= live.length ? 'at least half of the processes are unreachable' : undefined

    const members: Member[] = []
    for (const member of live) {
      const { name, zone, isReady, standDowns } = member
      const value = this.node.value(name, this.channel)
      if (registration.is(value))
        members.push({
          name,
          zone,
          isReady,
          isStandingDown: standDowns !== undefined,
          id: value.id,
          isLeaving: isExiting(member) || value.isClosing,
        })
      else
        this.splitReason = rateLimitFormat.explain({
          subject: name,
          version: versionOf(value),
          consequence: 'that peer is counting requests separately',
        })
    }
    this.#members.next(members)
  }
}
