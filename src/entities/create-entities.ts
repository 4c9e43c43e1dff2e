import {
  AsyncSubject,
  auditTime,
  catchError,
  concat,
  distinctUntilChanged,
  EMPTY,
  first,
  map,
  type Observable,
  repeat,
  startWith,
  Subject,
  Subscription,
  switchMap,
  takeUntil,
  timer,
} from 'rxjs'
import { isCodec } from '../api/options/schema.js'
import { anyValue, valueCodecOf } from '../api/options/value-codec.js'
import { RateLimiter } from '../core/lib/pacing.js'
import { ConfigError, type Gossip, LifecycleError } from '../index.js'
import { checkNode, checkOptionNames } from '../lib/arguments.js'
import { reasonOf, show } from '../lib/show.js'
import { maxEnvelopeBytes } from '../messages/delivery/envelope.js'
import { createMessages, type TypedMessages } from '../messages/index.js'
import { bundled } from './bundles.js'
import type { EntitiesContext, Settings } from './context.js'
import { lengthOf } from './copy.js'
import { Dispatcher } from './dispatcher.js'
import { EntityError } from './entity-error.js'
import { Holder } from './holder.js'
import { Placement } from './placement.js'
import { type Change, nameOf, type Protocol, shardOf, textOf } from './protocol.js'
import type { Conflict, Entities, EntitiesOptions } from './types.js'

/** A node with values of any type. */

const reportIntervalMs = 60_000
/** After its owner has ended a stream of states, a subscriber asks again within this time. */
const maxRewatchMs = 500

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
export const createEntities = <S, C, R = void>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, C, R>,
): Entities<S, C, R> => {
  checkNode('createEntities', gossip)
  const settings = readOptions(type, options as EntitiesOptions<unknown, unknown, unknown>)
  const keys = gossip.namespace('entities')
  const { scheduler, clock, random } = keys
  const messages = openMessages(gossip, type)
  const placement = new Placement(gossip, keys, type, settings.role)
  const conflicts = new Subject<Conflict<S>>()
  const reports = new RateLimiter({ intervalMs: reportIntervalMs })
  const append$ = bundled<Change, boolean>(
    (backup, changes) => messages.request(backup, 'append', changes),
    false,
    scheduler,
  )
  const context: EntitiesContext = {
    ...{ ...settings, messages, placement, scheduler, clock, random },
    append$: (backup, change) => append$(backup, change, lengthOf(change.rows)),
    report: (kind, detail) => {
      if (reports.tryAcquire(kind, scheduler.now()))
        keys.report({ kind, key: type, message: `the entities ${show(type)}: ${detail}` })
    },
    conflict: (id, kept, dropped) => {
      context.report(
        'entities-conflict',
        'both sides of a partition have changed some, and only one state stays; conflicts$ has the other',
      )
      conflicts.next({ id, kept: JSON.parse(kept) as S, dropped: JSON.parse(dropped) as S })
    },
  }
  const idle = new Subject<void>()
  const closed = new AsyncSubject<void>()
  const holder = new Holder(context)
  const dispatcher = new Dispatcher(context, () => idle.next())
  const answered$ = idle.pipe(
    startWith(undefined),
    first(() => dispatcher.running === 0),
  )
  const handover$ = concat(answered$, holder.handover$(), answered$)

  const subscriptions = new Subscription()
  const end = (): void => {
    if (subscriptions.closed) return
    subscriptions.unsubscribe()
    if (holder.hasUnsavedEntities)
      context.report(
        'entities-not-handed-over',
        'this process ends although no other process or database has taken over all of them',
      )
    if (gossip.status.kind !== 'stopped') for (const key of [`process/${type}`, `shards/${type}`]) keys.delete(key)
    dispatcher.close()
    holder.close()
    conflicts.complete()
    closed.next()
    closed.complete()
  }
  const start = (): void => {
    subscriptions.add(placement.start())
    subscriptions.add(
      holder.changed$.pipe(auditTime(1000, scheduler)).subscribe(() => keys.set(`shards/${type}`, holder.counts)),
    )
    holder.start()
  }
  subscriptions.add(keys.membersKnown$.subscribe(start))
  subscriptions.add(gossip.delayLeave(`commands for the entities ${show(type)}`, answered$))
  subscriptions.add(gossip.delayLeave(`the handover of the entities ${show(type)}`, handover$, { isHandover: true }))
  subscriptions.add(gossip.status$.subscribe({ complete: end }))

  const close = async (): Promise<void> => {
    if (!subscriptions.closed) {
      placement.beginToClose()
      subscriptions.add(handover$.pipe(takeUntil(timer(settings.timeoutMs, scheduler))).subscribe({ complete: end }))
    }
    await closed.forEach(() => undefined)
    await messages.close()
  }
  return {
    dispatch: (id, command) => dispatcher.dispatch(id, command) as Promise<R>,
    state$: (id) =>
      states$(id, context).pipe(
        map((text) => JSON.parse(text) as S),
        takeUntil(closed),
      ),
    conflicts$: conflicts.asObservable(),
    ready: () => messages.ready(),
    close,
    [Symbol.asyncDispose]: close,
  }
}

const states$ = (id: string, { placement, messages, scheduler }: EntitiesContext): Observable<string> =>
  placement.holdersOf$(shardOf(id)).pipe(
    map(([owner]) => owner),
    distinctUntilChanged(),
    switchMap((owner) =>
      owner === undefined
        ? EMPTY
        : messages.stream(nameOf(owner), 'watch', id).pipe(
            catchError(() => EMPTY),
            repeat({ delay: (count) => timer(Math.min(maxRewatchMs, 20 * count), scheduler) }),
          ),
    ),
    map((state) => {
      if ('code' in state) throw new EntityError(state.code, id, state.cause)
      return state
    }),
    distinctUntilChanged((a, b) => a[0] === b[0] && a[1] === b[1]),
    map(([, text]) => text),
  )

const openMessages = (gossip: Gossip, type: string): TypedMessages<Protocol> => {
  if (gossip.namespace('entities').get(`process/${type}`) !== undefined)
    throw new LifecycleError(`this node has the entities ${show(type)} already: share them, or close them first`)
  return createMessages<Protocol>(gossip, { namespace: `entities:${type}`, maxPayloadBytes: maxEnvelopeBytes })
}

const optionNames = [
  'initial',
  'reduce',
  'schema',
  'role',
  'idleMs',
  'load',
  'save',
  'timeoutMs',
  'patienceMs',
  'waitForBackup',
]

/** Fills in the defaults. Throws a `ConfigError` that names the option. */
const readOptions = (type: string, options: EntitiesOptions<unknown, unknown, unknown>): Settings => {
  const check = (isValid: boolean, name: string, wanted: string, given: unknown): void => {
    if (!isValid) throw new ConfigError(`${name} must be ${wanted}, not ${show(given)}`)
  }
  check(
    typeof type === 'string' && /^[\w.-]{1,64}$/.test(type),
    'the type of entities',
    '1 to 64 letters, digits, "_", "." or "-"',
    type,
  )
  check(Object(options) === options, 'the options of entities', 'like { initial, reduce }', options)
  checkOptionNames('createEntities', options, optionNames)
  const {
    initial,
    reduce,
    schema,
    role,
    load,
    save,
    timeoutMs = 30_000,
    patienceMs = 60_000,
    waitForBackup = true,
  } = options
  const { idleMs = save === undefined ? Infinity : 300_000 } = options
  check(typeof reduce === 'function', 'option "reduce"', 'a function', reduce)
  check(
    schema === undefined || isCodec(schema),
    'option "schema"',
    'an io-ts codec or a Standard Schema validator',
    schema,
  )
  check(role === undefined || typeof role === 'string', 'option "role"', 'a string', role)
  check(load === undefined || typeof load === 'function', 'option "load"', 'a function', load)
  check(
    save === undefined || (typeof save === 'function' && load !== undefined),
    'option "save"',
    'a function, beside one for "load"',
    save,
  )
  check(typeof waitForBackup === 'boolean', 'option "waitForBackup"', 'true or false', waitForBackup)
  for (const [name, ms] of Object.entries({ idleMs, timeoutMs, patienceMs }))
    check(typeof ms === 'number' && ms > 0, `option "${name}"`, 'above 0', ms)
  check(timeoutMs <= 300_000, 'option "timeoutMs"', 'at most 300000', timeoutMs)
  const codec = schema === undefined ? anyValue : valueCodecOf(schema)
  try {
    return {
      initialText: textOf(initial),
      reduce,
      codec,
      role,
      idleMs,
      load,
      save,
      timeoutMs,
      patienceMs,
      waitForBackup,
    }
  } catch (cause) {
    throw new ConfigError(`option "initial" is invalid: ${reasonOf(cause)}`, { cause })
  }
}
