import { type Observable, Subject } from 'rxjs'
import type { Diagnostic as Reported, Heartbeat, MembershipEvent, Round } from '../core/state/events.js'
import type { PeerName } from '../core/state/messages/message.js'
import { isMemberKey, type PeerState } from '../core/state/maps/peer-state.js'
import type { Effect } from '../core/state/journal.js'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { type Diagnostic, withSeverity } from './diagnostic.js'
import type { NodeStatus } from './lifecycle-types.js'
import { changes, type States } from './states.js'
import type { TypedValues } from './typed-values.js'
import type { PhiSample, Update } from './types.js'

/** A published value has changed. */
export interface KeyChange {
  /** `undefined` for this node. */
  readonly peer?: PeerName
  readonly key: string
}

/** The events of a node, by the name of their stream. Updates and key changes include the reserved keys. */
interface Events<V extends object> {
  readonly updates: Update<V>
  readonly keyChanges: KeyChange
  readonly membership: MembershipEvent
  readonly diagnostics: Diagnostic
  readonly rounds: Round
  readonly heartbeats: Heartbeat
  readonly phi: PhiSample
  /** The ids of requested exchanges that are over. */
  readonly exchanges: number
}

/** A node may skip a status, but never returns to one. */
const statusOrder: readonly NodeStatus['kind'][] = ['idle', 'joining', 'starting', 'ready', 'draining', 'stopped']

export const isAtLeast = (kind: NodeStatus['kind'], other: NodeStatus['kind']): boolean =>
  statusOrder.indexOf(kind) >= statusOrder.indexOf(other)

/**
 * Turns the effects of each step into the streams of the application. This class alone decides their order:
 *
 * 1. The step has changed the state already, so all getters show its result.
 * 2. Each stream of a changed state emits once.
 * 3. The events follow, in the order in which they happened.
 * 4. If the node has joined, its status changes last, so that it follows the events that brought the cluster's state.
 *
 * Call the methods that emit only from a task of the node's queue.
 */
export class Streams<V extends object> {
  status: NodeStatus = { kind: 'idle' }
  /** Unlike the status, this also shows that a node has joined while it drains. */
  hasJoined = false

  readonly #events: { readonly [Name in keyof Events<V>]: Subject<Events<V>[Name]> } = {
    updates: new Subject(),
    keyChanges: new Subject(),
    membership: new Subject(),
    diagnostics: new Subject(),
    rounds: new Subject(),
    heartbeats: new Subject(),
    phi: new Subject(),
    exchanges: new Subject(),
  }
  readonly #changesByKey = new KeyedSubject<KeyChange>()
  /** This node as `members$` has last shown it. */
  #self: Pick<PeerState, 'address' | 'generation' | 'status'> | undefined

  constructor(
    private readonly states: States,
    private readonly values: TypedValues<V>,
    /** Returns `undefined` before the start. */
    private readonly own: () => PeerState | undefined,
  ) {}

  events$<Name extends keyof Events<V>>(name: Name): Observable<Events<V>[Name]> {
    return this.#events[name].asObservable()
  }

  /** The changes of one key, on all members. A subscriber costs nothing when other keys change. */
  changesOf$(key: string): Observable<KeyChange> {
    return this.#changesByKey.of$(key)
  }

  /** Emits the effects of one step. */
  emit(effects: readonly Effect[]): void {
    for (const effect of effects) this.#noteChange(effect)
    this.#emitStates()
    for (const effect of withoutVoidUpdates(effects)) this.#emitEvent(effect)
    if (effects.some(({ kind }) => kind === 'joined')) this.reach({ kind: 'starting' })
  }

  /** Changes the status outside of a step. `starting` becomes `ready` unless the node waits for work. */
  reach(status: NodeStatus): void {
    this.#setStatus(status)
    this.#emitStates()
  }

  /** Shows the work that keeps the node from becoming ready. */
  delayReady(state: Omit<NodeStatus, 'kind'>): void {
    if (isAtLeast(this.status.kind, 'ready')) return
    this.status = { kind: this.status.kind, ...state }
    this.reach(this.status)
  }

  report(reported: Reported): void {
    this.#events.diagnostics.next(withSeverity(reported))
  }

  /** Completes all streams except `diagnostics$`, which also reports writes that come after the stop. */
  complete(): void {
    this.states.complete()
    for (const [name, events] of Object.entries(this.#events)) if (name !== 'diagnostics') events.complete()
    this.#changesByKey.complete()
  }

  #setStatus(status: NodeStatus): void {
    const { kind, waitsFor } = this.status
    if (!isAtLeast(kind, status.kind)) {
      this.status = isAtLeast(status.kind, 'ready') ? status : { ...this.status, ...status }
    }
    if (this.status.kind === 'starting' && waitsFor === undefined) this.status = { kind: 'ready' }
    this.hasJoined ||= status.kind === 'starting'
    this.states.change(changes.status)
  }

  #noteChange(effect: Effect): void {
    const { states } = this
    if (effect.kind === 'update') states.change(effect.update.key)
    else if (effect.kind === 'own-update') states.change(isMemberKey(effect.key) ? changes.self : effect.key)
    else if (effect.kind === 'peers' || effect.kind === 'pressure') states.change(changes[effect.kind])
    else if (effect.kind === 'caught-up') states.change(changes.copies)
    else if (effect.kind === 'members-known') states.change(changes.status)
    else if (effect.kind === 'draining') this.#setStatus({ kind: 'draining' })
  }

  #emitStates(): void {
    const [own, self] = [this.own(), this.#self]
    if (own && (own.address !== self?.address || own.generation !== self.generation || own.status !== self.status)) {
      this.#self = { address: own.address, generation: own.generation, status: own.status }
      this.states.change(changes.self)
    }
    this.states.emit()
  }

  #emitEvent(effect: Effect): void {
    const events = this.#events
    if (effect.kind === 'update') {
      const { update, refused } = this.values.update(effect.update)
      if (update !== undefined) {
        events.updates.next(update)
        this.#changeKey(update)
      }
      if (refused !== undefined) this.report(refused)
    } else if (effect.kind === 'own-update') this.#changeKey(effect)
    else if (effect.kind === 'membership') events.membership.next(effect.event)
    else if (effect.kind === 'diagnostic') this.report(effect.diagnostic)
    else if (effect.kind === 'round') events.rounds.next(effect.round)
    else if (effect.kind === 'heartbeat') events.heartbeats.next(effect.heartbeat)
    else if (effect.kind === 'phi') events.phi.next(effect.phis)
    else if (effect.kind === 'exchanged') events.exchanges.next(effect.id)
  }

  #changeKey(change: KeyChange): void {
    if (this.#events.keyChanges.observed) this.#events.keyChanges.next(change)
    this.#changesByKey.next(change.key, change)
  }
}

const removesValues = (effect: Effect): effect is Extract<Effect, { kind: 'membership' }> =>
  effect.kind === 'membership' && (effect.event.kind === 'restarted' || effect.event.kind === 'forgotten')

/**
 * Drops the updates of a peer that restarts or is forgotten later in the same step. That event removes the values anyway, and
 * `peers` would list another process for such an update, or none.
 */
const withoutVoidUpdates = (effects: readonly Effect[]): readonly Effect[] => {
  if (!effects.some(removesValues)) return effects
  const removedAt = new Map(effects.flatMap((effect, i) => (removesValues(effect) ? [[effect.event.peer, i]] : [])))
  return effects.filter((effect, i) => effect.kind !== 'update' || i > (removedAt.get(effect.update.peer) ?? -1))
}
