import {
  catchError,
  defaultIfEmpty,
  defer,
  EMPTY,
  forkJoin,
  map,
  Observable,
  of,
  type Subscription,
  switchMap,
  take,
  timeout,
} from 'rxjs'
import { openChannels } from '../../api/channels.js'
import type { GossipInstance } from '../../api/gossip.js'
import type { AnyValues, Gossip, PeerName } from '../../index.js'
import { RequestError } from '../../messages/index.js'
import type { Channel, ChannelEvents } from '../../network/channels/channel.js'
import type { Dispatcher } from '../client/dispatcher.js'
import type { EntitiesContext } from '../context.js'
import type { Backend, HeldEntity } from '../backend.js'
import type { EntityRecord } from '../runtime/record.js'
import { checkId } from '../runtime/commands.js'
import {
  type Contents,
  type EntityReport,
  type Holding,
  lookUpService,
  lookUpTimeoutMs,
  type EntityStatus,
} from './entity-status.js'
import { nameOf, ownerIn, shardOf } from '../cluster/replica-set.js'
import type { EntityEvent } from '../types.js'
import { registryOf } from './registry.js'

/** The longest id in UTF-8 fits. */
const maxQuestionBytes = 4096

const nothing: EntityStatus = { queue: null, holding: null }

/** What a member has answered. `sight` is `undefined` if it has not answered in time. */
interface Reply {
  readonly member: PeerName
  readonly sight: EntityStatus | undefined
}

/**
 * Tells an operator where an entity is, and what waits for it. Commands wait on their callers, so a look-up asks each member that has
 * entities. It changes nothing and waits for no confirmation, so it also works for an entity that is stuck.
 */
export class LookUp {
  constructor(
    private readonly gossip: Gossip,
    private readonly type: string,
    private readonly parts: { readonly backend: Backend; readonly dispatcher: Dispatcher },
    private readonly context: EntitiesContext,
  ) {}

  /** Answers members, the inspector of this node and observers while it has a subscriber. Subscribe once the node knows the members. */
  serve$(): Observable<never> {
    const { gossip, type, context } = this
    const { lookUps } = registryOf(gossip)
    const served$ = new Observable<never>((subscriber) => {
      context.messages.answer('sight', (id) => this.#ownSight$(id))
      lookUps.set(type, this)
      subscriber.add(() => lookUps.delete(type))
      // No member can connect to an observer, so it cannot use messages.
      const channels = openChannels(gossip as unknown as GossipInstance<AnyValues>, {
        service: lookUpService(type),
        maxFrameBytes: maxQuestionBytes,
        accept: (channel) => this.#acceptObserver(channel),
      })
      channels.listening.catch(() => undefined)
      return channels.close
    })
    // The messages of the entities fail for the same reasons as these channels, and report them.
    return served$.pipe(catchError(() => EMPTY))
  }

  /** Emits once, within `lookUpTimeoutMs`. Errors with an `EntityError` for an invalid id. */
  report$(id: string): Observable<EntityReport> {
    return defer(() => {
      checkId(id, 'the look-up')
      return this.context.messages.peers$.pipe(defaultIfEmpty([]), take(1))
    }).pipe(
      switchMap((peers) => forkJoin([this.gossip.name, ...peers].map((member) => this.#ask$(member, id)))),
      map((replies) => this.#reportOf(id, replies)),
    )
  }

  /** The first frame is the id. The channel ends after the report, or without one. */
  #acceptObserver(channel: Channel): ChannelEvents {
    let answering: Subscription | undefined
    const received = (frame: Buffer): void => {
      answering ??= this.report$(frame.toString()).subscribe({
        next: (report) => channel.write(Buffer.from(JSON.stringify(report))),
        error: () => channel.end(),
        complete: () => channel.end(),
      })
    }
    return { received, drained: () => undefined, closed: () => answering?.unsubscribe() }
  }

  #ask$(member: PeerName, id: string): Observable<Reply> {
    const { messages, scheduler } = this.context
    const hasOtherTypes = (error: unknown): boolean => error instanceof RequestError && error.code === 'NO_HANDLER'
    return messages.request$(member, 'sight', id).pipe(
      timeout({ first: lookUpTimeoutMs, scheduler }),
      catchError((error: unknown) => of(hasOtherTypes(error) ? nothing : undefined)),
      map((sight) => ({ member, sight })),
    )
  }

  #reportOf(id: string, replies: readonly Reply[]): EntityReport {
    const { placement } = this.context
    const shard = shardOf(id)
    const process = ownerIn(placement.replicaSetOf(shard))
    const owner = process === undefined ? null : nameOf(process)
    const holdings = replies.flatMap(({ sight }) => sight?.holding ?? [])
    // A former owner believes that it serves until it next hears from its backup.
    const rankOf = ({ isServing, holder }: Holding): number => 2 * Number(isServing) + Number(holder === owner)
    return {
      type: this.type,
      id,
      shard,
      source: this.gossip.name,
      owner,
      holding: holdings.sort((a, b) => rankOf(b) - rankOf(a))[0] ?? null,
      queues: replies.flatMap(({ sight }) => sight?.queue ?? []).sort((a, b) => b.oldest.ageMs - a.oldest.ageMs),
      silent: replies.filter(({ sight }) => sight === undefined).map(({ member }) => member),
      missing: [...placement.missing],
    }
  }

  #ownSight$(id: string): Observable<EntityStatus> {
    const { backend, dispatcher } = this.parts
    const queue = dispatcher.queueOf(id)
    return backend.held$(id).pipe(
      map((held) => this.#holdingOf(held)),
      defaultIfEmpty(null),
      map((holding) => ({ queue, holding })),
    )
  }

  #holdingOf({ isServing, secondCopy, record }: HeldEntity): Holding {
    const contents = record === undefined ? null : this.#contentsOf(record)
    return { holder: this.gossip.name, isServing, secondCopy, contents }
  }

  #contentsOf({ state, timers, events }: EntityRecord): Contents {
    const { clock, showStates } = this.context
    const nowMs = Math.round(clock().wallMs)
    const [first] = events
    const oldest = first && { kind: (JSON.parse(first.json) as EntityEvent).kind, ageMs: nowMs - first.atMs }
    return {
      stateBytes: state === null ? null : Buffer.byteLength(state),
      state: showStates ? state : null,
      timers: Object.entries(timers)
        .map(([name, dueMs]) => ({ name, dueInMs: dueMs - nowMs }))
        .sort((a, b) => a.dueInMs - b.dueInMs),
      events: oldest === undefined ? null : { count: events.length, oldest },
    }
  }
}
