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
import { internalsOf } from '../../api/internals.js'
import type { Gossip, PeerName } from '../../index.js'
import { RequestError } from '../../messages/index.js'
import type { Channel, ChannelEvents } from '../../network/channels/channel.js'
import type { Dispatcher } from '../client/dispatcher.js'
import type { EntitiesContext } from '../context.js'
import type { Backend, HeldEntity } from '../backend.js'
import type { EntityRecord } from '../runtime/record.js'
import { checkId } from '../runtime/commands.js'
import {
  type RecordSummary,
  type EntityReport,
  type QueueStatus,
  type ReplicaStatus,
  lookUpService,
  lookUpTimeoutMs,
  type EntityStatus,
  statusTopic,
} from './entity-status.js'
import { nameOf, shardOf } from '../cluster/replica-set.js'
import { registryOf } from './registry.js'

/** The longest id in UTF-8 fits. */
const maxRequestBytes = 4096

const nothing: EntityStatus = { queue: null, replica: null }

/** `status` is `undefined` if the member has not answered in time. */
interface StatusReply {
  readonly member: PeerName
  readonly status: EntityStatus | undefined
}

/**
 * Reports an entity's location and pending work to an operator. Commands are queued on their callers, so a look-up gathers the
 * status of all members. It bypasses the command queues and commits nothing, so it also works for an entity that is stuck.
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
      context.messages.answer(statusTopic, (id) => this.#ownStatus$(id))
      lookUps.set(type, this)
      subscriber.add(() => lookUps.delete(type))
      // No member can connect to an observer, so it cannot use messages.
      const channels = openChannels(internalsOf(gossip), {
        service: lookUpService(type),
        maxFrameBytes: maxRequestBytes,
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

  #ask$(member: PeerName, id: string): Observable<StatusReply> {
    const { messages, scheduler } = this.context
    const hasOtherTypes = (error: unknown): boolean => error instanceof RequestError && error.code === 'NO_HANDLER'
    return messages.request$(member, statusTopic, id).pipe(
      timeout({ first: lookUpTimeoutMs, scheduler }),
      catchError((error: unknown) => of(hasOtherTypes(error) ? nothing : undefined)),
      map((status) => ({ member, status })),
    )
  }

  #reportOf(id: string, replies: readonly StatusReply[]): EntityReport {
    const { placement, store } = this.context
    const shard = store === undefined ? shardOf(id) : null
    const process = placement.ownerOfEntity(id)
    const owner = process === undefined ? null : nameOf(process)
    const replicas = replies.flatMap(({ status }) => status?.replica ?? [])
    // A former owner believes that it serves until it next hears from its backup.
    const rankOf = ({ isServing, node }: ReplicaStatus): number => 2 * Number(isServing) + Number(node === owner)
    return {
      type: this.type,
      id,
      shard,
      source: this.gossip.name,
      owner,
      replica: replicas.sort((a, b) => rankOf(b) - rankOf(a))[0] ?? null,
      queues: replies.flatMap(({ status }) => status?.queue ?? []).sort((a, b) => b.oldest.ageMs - a.oldest.ageMs),
      unresponsive: replies.filter(({ status }) => status === undefined).map(({ member }) => member),
      missing: [...placement.missing],
    }
  }

  #ownStatus$(id: string): Observable<EntityStatus> {
    const queue = this.#queueOf(id)
    return this.parts.backend.held$(id).pipe(
      map((held) => this.#replicaOf(held)),
      defaultIfEmpty(null),
      map((replica) => ({ queue, replica })),
    )
  }

  #queueOf(id: string): QueueStatus | null {
    const pending = this.parts.dispatcher.pendingCommands()
    const own = pending.filter((command) => command.id === id)
    const [oldest] = own.sort((a, b) => a.startMs - b.startMs)
    if (oldest === undefined) return null
    return {
      caller: this.gossip.name,
      count: own.length,
      others: pending.filter(({ queue }) => queue === oldest.queue).length - own.length,
      oldest: { name: oldest.name, ageMs: Math.round(this.context.scheduler.now() - oldest.startMs) },
    }
  }

  #replicaOf({ isServing, durableStorage, record }: HeldEntity): ReplicaStatus {
    const contents = record === undefined ? null : this.#contentsOf(record)
    return { node: this.gossip.name, isServing, durableStorage, contents }
  }

  #contentsOf({ state, timers, suspectTimers, events, delivery }: EntityRecord): RecordSummary {
    const { clock, showStates } = this.context
    const nowMs = Math.round(clock().wallMs)
    const [first] = events
    const oldest = first && { kind: first.kind, ageMs: nowMs - first.atMs, failures: delivery.failures ?? 0 }
    const quarantined = suspectTimers.filter(({ isQuarantined }) => isQuarantined).map(({ name }) => name)
    return {
      stateBytes: state === null ? null : Buffer.byteLength(state),
      state: showStates ? state : null,
      timers: Object.entries(timers)
        .map(([name, dueMs]) => ({ name, dueInMs: dueMs - nowMs, isQuarantined: quarantined.includes(name) }))
        .sort((a, b) => a.dueInMs - b.dueInMs),
      events: oldest === undefined ? null : { count: events.length, oldest },
    }
  }
}
