import {
  defer,
  distinctUntilChanged,
  EMPTY,
  endWith,
  expand,
  filter,
  map,
  merge,
  mergeMap,
  Observable,
  share,
  startWith,
  switchMap,
  takeUntil,
  tap,
  timer,
} from 'rxjs'
import { checkNode } from '../../../lib/arguments.js'
import { ConfigError } from '../../../lib/errors.js'
import { type Emit, exhaustMapBy, handle, perform } from '../../../lib/pure/operators.js'
import { isPlainEqual } from '../../../lib/pure/plain-equal.js'
import { defaultPauseToleranceMs, timeToRefute } from '../../core/state/tuning.js'
import { type Host, hostFor } from '../contract/host.js'
import type { Gossip } from '../contract/types.js'
import { GuardedSubscriber } from '../runtime/guarded-subscriber.js'
import { type Contact, isInContact, isInContactAt, nextCheckMs, nextContact, noContact } from './majority.js'
import { isDroppedPeer, isRestartedPeer, newestRoster, type PublishedRoster, publishRoster } from './roster.js'

/** Tells a node whether it can reach most of its cluster. Returned by {@link watchContact}. @experimental */
export interface ContactWatch {
  /**
   * Whether a majority of the members, counting this node but no tools, has answered it recently. That means within
   * half of `pauseToleranceMs`, so 2 s by default. It reads the clock, so it's correct immediately after a pause. It's
   * `false` until the first answers arrive, just after the node knows its members, and once the node has stopped. It's
   * also `false` if all members are tools.
   */
  readonly isInContact: boolean
  /** Emits `isInContact` on subscription and when it changes. When the node stops, it ends on `false` and completes. */
  readonly isInContact$: Observable<boolean>
}

/** How long we must be out of contact before we report it. */
const reportAfterMs = 30_000

const watches = new WeakMap<Gossip, ContactWatch>()

/**
 * Lets a node that's cut off stop its work before its peers declare it failed and take over. It's advice, not a lock.
 * Call it on every node, before `start`. From then on, the node probes half of the members once or twice a second.
 * Later calls return the same object.
 *
 * @throws `ConfigError` for an observer; `LifecycleError` if the node has stopped.
 * @example
 * watchContact(gossip).isInContact$.pipe(switchMap((isInContact) => (isInContact ? work$ : EMPTY))).subscribe()
 * @see docs/guides/ownership.md
 * @experimental
 */
export const watchContact = (gossip: Gossip): ContactWatch => {
  checkNode('watchContact', gossip)
  if (hostFor(gossip).settings.isObserver)
    throw new ConfigError("watchContact needs a member, because observers don't probe peers; use createGossip")
  return watches.getOrInsertComputed(gossip, () => createWatch(gossip))
}

/** Returns the node's watch if the application has called `watchContact`. It never starts one. */
export const existingWatchOf = (gossip: Gossip): ContactWatch | undefined => watches.get(gossip)

/** Returns for how long an answer counts. Peers must need at least 0.6 s longer than this to declare us failed. */
const validMsOf = ({ pauseToleranceMs, roundIntervalMs }: Host['settings']): number => {
  const isOutageTolerated = pauseToleranceMs > defaultPauseToleranceMs(roundIntervalMs)
  // Otherwise, peers take a cut for a crash after a connection's 2 s timeout and the time to refute.
  const beforeCrashMs = isOutageTolerated ? Infinity : 1400 + timeToRefute.crash.rounds * roundIntervalMs
  return Math.min(pauseToleranceMs / 2, beforeCrashMs)
}

const explainLoss = (gossip: Gossip, voters: readonly string[]): string => {
  if (voters.length === 0) return 'watchContact reads false because every member has the tool role, so none counts'
  const missing = voters.filter((name) => gossip.members.get(name)?.status !== 'alive')
  const undialable = [...hostFor(gossip).knownPeers()]
    .filter(({ status, liveness }) => status === 'alive' && liveness.missed === 'unreachable')
    .map(({ name }) => name)
  if (undialable.length > 0 && 2 * missing.length < voters.length)
    return `watchContact reads false because this node can't connect to ${undialable.sort().join(', ')}; open the firewall, or correct their "advertise" option`
  if (missing.length === 0) return 'watchContact reads false because peers answer too slowly; check the network and CPU'
  return `watchContact reads false because there is no majority without ${missing.join(', ')}; if they are gone for good, replace them, or write them off as "Stopping when you're cut off" in docs/guides/ownership.md shows`
}

const createWatch = (gossip: Gossip): ContactWatch => {
  const host = hostFor(gossip)
  const namespace = gossip.namespace('contact')
  const { clock, scheduler } = namespace
  const validMs = validMsOf(host.settings)
  const stopped$ = gossip.status$.pipe(filter((status) => status === 'stopped'))
  let latest: Contact | undefined

  // A script on a laptop mustn't be able to take the majority with it.
  const votes = (name: string): boolean => !host.isTool(name)
  const isDropped = (name: string): boolean => name !== gossip.name && isDroppedPeer(namespace, name)
  const hasRestarted = (contact: Contact | undefined): boolean =>
    contact?.hasHadContact === false && contact.roster.voters.includes(gossip.name)
  const isRestarted = (name: string): boolean =>
    name === gossip.name ? hasRestarted(latest) : isRestartedPeer(namespace, name)
  const check = (): Contact => {
    const at = clock()
    const peers = new Map([...host.knownPeers()].map((peer) => [peer.name, peer]))
    const before = latest ?? noContact(at)
    const ofVoters = newestRoster(
      namespace,
      peers.values().filter(({ name }) => votes(name)),
    )
    // A tool's roster may be from an earlier cluster, so it's a last resort.
    const newest = ofVoters.epoch > 0 || before.roster.epoch > 0 ? ofVoters : newestRoster(namespace, peers.values())
    return nextContact(before, { self: gossip.name, votes, isDropped, isRestarted, at, validMs, peers, newest })
  }
  const advance = handle((_: unknown, emit: Emit<Contact>) => {
    latest = check()
    emit(latest)
  })
  const contacts$ = namespace.membersKnown$.pipe(
    advance,
    expand((contact) => timer(nextCheckMs(contact, validMs), scheduler).pipe(advance)),
    takeUntil(stopped$),
    share({ resetOnComplete: false }),
  )
  const probes$ = contacts$.pipe(
    mergeMap(({ due }) => due),
    tap(({ name }) => host.probeForContact(name)),
    // That ignores failed peers, but we need to know whether they have exited or are back.
    filter(({ status }) => status === 'failed'),
    exhaustMapBy(
      ({ name }) => name,
      ({ name }) => namespace.exchange$(name),
    ),
  )
  const writes$ = contacts$.pipe(
    map((contact): PublishedRoster => ({
      ...contact.roster,
      ...(contact.isDropped && { isDropped: true }),
      ...(hasRestarted(contact) && { isRestarted: true }),
    })),
    filter(({ epoch }) => epoch > 0),
    distinctUntilChanged<PublishedRoster>(isPlainEqual),
    perform((roster) => publishRoster(namespace, roster)),
  )
  const reports$ = contacts$.pipe(
    map(isInContact),
    distinctUntilChanged(),
    switchMap((isWell) => (isWell ? EMPTY : timer(reportAfterMs, scheduler))),
    perform(() => namespace.report({ kind: 'no-contact', message: explainLoss(gossip, latest?.roster.voters ?? []) })),
  )
  merge(probes$, writes$, reports$).pipe(takeUntil(stopped$)).subscribe()

  const read = (): boolean => {
    if (latest === undefined || gossip.statusDetails.status === 'stopped') return false
    if (isInContactAt(latest, clock())) return true
    // Answers may have arrived since the last check. Only the timer records a loss, so the stream can't miss it.
    const contact = check()
    if (isInContact(contact)) latest = { ...latest, untilMs: contact.untilMs }
    return isInContact(contact)
  }
  const readings$ = defer(() =>
    contacts$.pipe(map(isInContact), startWith(read()), endWith(false), distinctUntilChanged()),
  )
  return {
    get isInContact() {
      return read()
    },
    isInContact$: new Observable((subscriber) => readings$.subscribe(new GuardedSubscriber(subscriber, namespace))),
  }
}
