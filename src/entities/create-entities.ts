import { AsyncSubject, auditTime, merge, Subscription, switchMap, takeUntil, tap, timer } from 'rxjs'
import { written$ } from '../api/own-values.js'
import type { Schema, TypeOf } from '../api/schema.js'
import { RateLimiter } from '../core/lib/pacing.js'
import type { Gossip } from '../index.js'
import { checkNode, checkValue, textLike } from '../lib/arguments.js'
import { show } from '../lib/show.js'
import { maxEnvelopeBytes } from '../messages/delivery/envelope.js'
import { createMessages } from '../messages/index.js'
import { Bundles } from './bundles.js'
import { type AnyOptions, type EntitiesContext, readOptions } from './context.js'
import { Dispatcher } from './dispatcher.js'
import { Placement } from './placement.js'
import { Holder } from './shard.js'
import { placeShard$ } from './takeover.js'
import type { Entities, EntitiesOptions } from './types.js'

/**
 * Entities of one type. Create them on each node that holds or uses them, with the same options.
 *
 * @param type 1 to 64 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has this type already.
 * @see docs/guides/entities.md
 * @example
 * const counters = createEntities(gossip, 'counter', {
 *   initial: 0,
 *   reduce: (count, by: number) => ({ state: count + by, reply: count + by }),
 * })
 * const count = await counters.dispatch('visits', 1)
 */
export function createEntities<S, E extends Schema[string], R = void>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, TypeOf<E, 'output'>, R> & { readonly schema: E },
): Entities<S, TypeOf<E, 'input'>, R>
/** Without a schema, the reducer gives the type of the commands. */
export function createEntities<S, C, R = void>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, C, R>,
): Entities<S, C, R>
export function createEntities(gossip: Gossip, type: string, options: AnyOptions): Entities<unknown, unknown, unknown> {
  checkNode('createEntities', gossip)
  checkValue('the type of entities', type, textLike('1 to 64 letters, digits, "_", "." or "-"', /^[\w.-]{1,64}$/))
  const settings = readOptions(options)
  const messages = createMessages(gossip, { namespace: `entities:${type}`, maxPayloadBytes: maxEnvelopeBytes })
  const keys = gossip.namespace('entities')
  const { scheduler, clock } = keys
  const placement = new Placement(gossip, keys, type, options.role)
  const reports = new RateLimiter({ intervalMs: 60_000 })
  const report: EntitiesContext['report'] = (kind, detail) => {
    if (reports.tryAcquire(kind, scheduler.now()))
      keys.report({ kind, key: type, message: `the entities ${show(type)}: ${detail}` })
  }
  const bundles = new Bundles(messages, scheduler, () => placement.self)
  const context: EntitiesContext = { ...settings, messages, bundles, placement, scheduler, clock, report }
  const [holder, dispatcher] = [new Holder(context), new Dispatcher(context)]
  // The node may wait for other handovers after this one. A shard that it took meanwhile would end with it.
  const retire = (): void => {
    holder.close()
    if (gossip.status.kind !== 'stopped') placement.withdraw()
  }
  const handover$ = holder.handover$(() => dispatcher.isIdle).pipe(tap(retire))
  const publishCounts = (counts?: Holder['counts']): void =>
    keys.set('shards', { ...(keys.get('shards') as object), [type]: counts })
  const counts$ = written$(keys, () => publishCounts(holder.counts))
  const countsDue$ = holder.changed$.pipe(auditTime(1000, scheduler))

  const closed = new AsyncSubject<void>()
  const subscriptions = new Subscription()
  const work$ = () => merge(placement.follow$(), ...holder.shards.map((shard) => placeShard$(shard, context)))
  const end = (): void => {
    subscriptions.unsubscribe()
    if (holder.hasEntities)
      report('entities-not-handed-over', 'this process ends, and no other process or database has taken all of them')
    retire()
    if (gossip.status.kind !== 'stopped' && keys.get('shards') !== undefined) publishCounts()
    dispatcher.close()
    closed.next()
    closed.complete()
  }
  subscriptions.add(keys.membersKnown$.pipe(switchMap(work$)).subscribe())
  subscriptions.add(countsDue$.pipe(switchMap(() => counts$)).subscribe())
  subscriptions.add(gossip.delayLeave(`the handover of the entities ${show(type)}`, handover$, { isHandover: true }))
  subscriptions.add(gossip.status$.subscribe({ complete: end }))

  const close = async (): Promise<void> => {
    if (!subscriptions.closed) {
      subscriptions.add(placement.publish$({ isClosing: true }).subscribe())
      subscriptions.add(handover$.pipe(takeUntil(timer(settings.timeoutMs, scheduler))).subscribe({ complete: end }))
    }
    await closed.forEach(() => undefined)
    await messages.close()
  }
  return {
    dispatch: (id, command) => dispatcher.dispatch(id, command),
    state$: (id) => dispatcher.state$(id).pipe(takeUntil(closed)),
    ready: () => messages.ready(),
    close,
    [Symbol.asyncDispose]: close,
  }
}
