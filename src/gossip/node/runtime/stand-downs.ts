import {
  distinctUntilChanged,
  EMPTY,
  map,
  NEVER,
  type Observable,
  Subscription,
  switchMap,
  takeUntil,
  timer,
} from 'rxjs'
import { standDownsKey } from '../../core/state/maps/peer-state.js'
import { checkValue, stringLike, unquotedWhere, where } from '../../../lib/arguments.js'
import { isStream } from '../../../lib/awaited.js'
import { isPlainEqual } from '../../../lib/pure/plain-equal.js'
import { withSafeTeardown$ } from '../../../lib/safe-teardown.js'
import { show, showRedacted, stackOf } from '../../../lib/show.js'
import { entryBytes } from '../../network/wire/peer-state.js'
import type { Gossip } from '../contract/types.js'
import type { Driver } from './driver.js'
import type { StatusTracker } from './status.js'
import { changes, type Streams } from './streams.js'

/** Limits what we publish, since the names end up in member lists, feeds and metric labels. */
const maxPublishedNames = 16
const aName = stringLike('a string of 1 to 64 characters on one line', /^\s*\S.{0,63}\s*$/u)
const aStream = unquotedWhere('an Observable of true or false', isStream)

/** How long keys must lack an owner before we report it. Two nodes that take turns may overlap briefly. */
const reportAfterMs = 5000

/** Implements `standDown`: tracks the reasons that apply, and tells the status tracker and peers. */
export class StandDowns {
  readonly #reasons = new Set<{ readonly name: string; readonly isNeeded: boolean }>()
  /** The distinct names of the reasons that apply, sorted. */
  #names: readonly string[] = []
  #isWatching = false

  constructor(
    private readonly driver: Driver,
    private readonly streams: Streams,
    private readonly tracker: StatusTracker,
  ) {}

  add(gossip: Pick<Gossip, 'owner'>, given: string, isNeeded$: Observable<boolean> = NEVER): Subscription {
    checkValue("standDown's name", given, aName)
    const name = given.trim()
    checkValue(
      "standDown's name",
      name,
      where('short enough for limits.maxEntryBytes', () => this.#fits([name])),
    )
    checkValue("standDown's second argument", isNeeded$, aStream)
    const reason = { name, isNeeded: true }
    const note = (isNeeded: boolean): void => {
      reason.isNeeded = isNeeded
      this.#update()
    }
    const report = (problem: string, cause: unknown): void =>
      this.driver.report({
        kind: 'handler-failed',
        message: `the stream of standDown(${show(name)}) ${problem}: ${stackOf(cause)}`,
      })
    const following = withSafeTeardown$(isNeeded$, (cause) => report('failed in its teardown', cause))
      .pipe(map(checkedFlag), takeUntil(this.tracker.stopped$))
      .subscribe({
        next: note,
        error: (cause: unknown) => {
          note(true)
          report('failed, so this node stands down until you unsubscribe; handle errors in the stream', cause)
        },
      })
    // Add the reason after subscribing, so a stream that starts with `false` never takes us out of service.
    this.#reasons.add(reason)
    this.#update()
    if (!this.#isWatching) this.#watchOwners(gossip)
    return new Subscription(() => {
      following.unsubscribe()
      this.#reasons.delete(reason)
      this.#update()
    })
  }

  /** Called when the node starts. Publishes the reasons that already apply. */
  start(): void {
    if (this.#names.length > 0 && !this.tracker.isExiting) this.#publish()
  }

  #update(): void {
    const { driver, tracker } = this
    const names = [...new Set([...this.#reasons].filter(({ isNeeded }) => isNeeded).map(({ name }) => name))].sort()
    if (driver.isStopping || isPlainEqual(names, this.#names)) return
    this.#names = Object.freeze(names)
    const isPublished = driver.node !== undefined && !tracker.isExiting
    // The command's step comes next and emits the new status, so `isReady` and `members` change together.
    driver.queue.run(() => {
      tracker.noteStandDowns(names)
      if (!isPublished) this.streams.emit()
    })
    if (isPublished) this.#publish()
  }

  /** Omits the names that don't fit in one entry. Peers would reject it, and with it all our later writes. */
  #publish(): void {
    const names = this.#names.slice(0, maxPublishedNames)
    while (!this.#fits(names)) names.pop()
    this.driver.command({ kind: 'stand-down', names })
  }

  #fits(names: readonly string[]): boolean {
    return entryBytes(standDownsKey, names) <= this.driver.config.settings.maxEntryBytes
  }

  /** Warns whenever we stand down and nobody else is ready, either at all or in one of our roles. */
  #watchOwners(gossip: Pick<Gossip, 'owner'>): void {
    const { driver, streams, tracker } = this
    this.#isWatching = true
    const missingOwner = (): string | undefined => {
      if (tracker.status !== 'ready' || tracker.isReady || driver.node?.isObserver === true) return undefined
      if (gossip.owner('') === undefined) return 'member'
      const role = driver.config.roles.find((one) => gossip.owner('', { role: one }) === undefined)
      return role && `member with the role ${show(role)}`
    }
    const lasting$ = streams.state$([changes.status, changes.peers], missingOwner).pipe(
      distinctUntilChanged(),
      switchMap((missing) =>
        missing === undefined ? EMPTY : timer(reportAfterMs, driver.environment.scheduler).pipe(map(() => missing)),
      ),
    )
    driver.follow(lasting$, (missing) => {
      const message =
        `this node is standing down (${this.#names.map(show).join(', ')}) and no other ${missing} is ready, ` +
        'so keys have no owner and jobs wait; end a stand-down, or start another node'
      driver.report({ kind: 'none-ready', message })
    })
  }
}

const checkedFlag = (value: unknown): boolean => {
  if (typeof value === 'boolean') return value
  throw new TypeError(`it must emit true or false, not ${showRedacted(value)}`)
}
