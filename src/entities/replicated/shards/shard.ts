import { catchError, distinctUntilChanged, map, type Observable, of, startWith, Subject, tap } from 'rxjs'
import { type Emit, handle } from '../../../core/lib/operators.js'
import type { PeerName } from '../../../index.js'
import type { ReplicatedContext } from '../context.js'
import { replicasIn, nameOf, type ReplicaSet } from '../../cluster/replica-set.js'
import { ReplicaBuilder } from './replica-builder.js'
import type { Position, ShardReplica } from './shard-replica.js'
import { Owner } from './owner.js'
import { QuorumTimeout } from './quorum-timeout.js'
import { type Answer, done, refused, type RequestOf } from '../../cluster/rpcs.js'
import {
  type appendRpc,
  type catchUpRpc,
  type ChosenConfig,
  type Head,
  type InEpoch,
  type Installation,
  pageTopic,
  type PrepareResponse,
  type prepareRpc,
  replicaSetsOf,
  type ShardConfig,
  type Vote,
} from '../rpcs.js'
import { newBranch, type Page } from '../shard-data.js'

/** A failover is late this long after a leaving process first offered its replica. A leave times out after 25 s by default. */
const lateFailoverMs = 10_000

/** One process's state for one shard. It is the acceptor and learner of Paxos, and holds the replica if there is one. */
export class Shard {
  /** The highest epoch that this process has promised. */
  promised = 0
  /** The configuration of the latest failover that has reached this process. */
  config: ShardConfig | undefined
  /** The replica set of an unfinished `install` that this process has sent. The backup may already have accepted it. */
  offeredReplicaSet: ReplicaSet | undefined
  /** Exists while this process is the owner or the backup in that configuration, or keeps a spare. */
  replica: ShardReplica | undefined
  /** Exists while this process serves the shard. */
  owner: Owner | undefined
  /** Whether the next failover must ask all processes, because one of them may have another branch. */
  mustAskAll = false
  /** The members that were live when the last failover of this process began. */
  knownMembers: readonly PeerName[] = []
  readonly quorumTimeout: QuorumTimeout
  /** The voters that were proposed to this process before it had a configuration. They may have accepted one. */
  readonly #promisedVoters = new Set<PeerName>()
  /** The head at which this process last resigned with lossy changes that its backup had not acknowledged. `hold` moves it. */
  #unacknowledgedHead: Head | undefined
  /** When a leaving process first offered a replica of the newest offered configuration. */
  #firstOffer: { readonly epoch: number; readonly atMs: number } | undefined
  #waitingCallers = 0
  #isClosed = false
  /** The remaining pages for each peer that is copying the replica. */
  readonly #readers = new Map<PeerName, ReturnType<ShardReplica['pages']>>()
  readonly #changed = new Subject<void>()

  /** Emits when the configuration or the owner has changed. */
  readonly changed$ = this.#changed.asObservable()
  /** The present value of `owner`, and then its changes. */
  readonly owner$ = this.changed$.pipe(
    startWith(undefined),
    map(() => this.owner),
    distinctUntilChanged(),
  )

  constructor(
    readonly number: number,
    private readonly context: ReplicatedContext,
  ) {
    this.quorumTimeout = new QuorumTimeout(context.scheduler)
  }

  /** The replica sets that the next failover may need, as far as this process knows. */
  get replicaSets(): readonly ReplicaSet[] {
    const accepted = this.config === undefined ? [] : replicaSetsOf(this.config)
    return this.offeredReplicaSet === undefined ? accepted : [...accepted, this.offeredReplicaSet]
  }

  /** Whether a failover may need the vote or the replica of this process. */
  get isNeeded(): boolean {
    const { self } = this.context.placement
    return this.replica !== undefined || this.replicaSets.some((replicaSet) => replicaSet.includes(self))
  }

  /** Whether this process has a replica although it is neither the owner nor the backup: see `Evacuation`. */
  get hasSpare(): boolean {
    return (
      this.replica !== undefined && !replicasIn(this.config?.replicaSet ?? []).includes(this.context.placement.self)
    )
  }

  /** Whether failovers are waiting for a quorum. */
  get isBlocked(): boolean {
    return this.quorumTimeout.wait !== undefined
  }

  get head(): Head | undefined {
    if (this.replica === undefined) return undefined
    const { branch, epoch, version, isEmpty } = this.replica
    return { process: this.context.placement.self, branch, epoch, version, isEmpty }
  }

  /** Whether the replica has lossy changes that this process answered as the owner, and that may not be committed. */
  get hasAnsweredAlone(): boolean {
    return this.replica?.isAt(this.#unacknowledgedHead) ?? false
  }

  /** Whether a command or a subscriber waits for this process to serve the shard. */
  get isWanted(): boolean {
    return this.#waitingCallers > 0
  }

  /** Like `owner$`, for a caller. The shard counts as wanted while this has a subscriber. */
  wantedOwner$(): Observable<Owner | undefined> {
    return this.owner$.pipe(
      tap({
        subscribe: () => {
          this.#waitingCallers += 1
        },
        finalize: () => {
          this.#waitingCallers -= 1
        },
      }),
    )
  }

  // The RPCs of a failover, in their order.

  /** After a promise, the process stops serving and refuses the RPCs of lower epochs, so its replica no longer changes. */
  prepare({ epoch, replicaSet, wait }: RequestOf<typeof prepareRpc>): Answer<PrepareResponse> {
    if (this.#isClosed) return refused
    this.quorumTimeout.adopt(wait)
    if (epoch <= this.promised) return { kind: 'done', response: { kind: 'preempted', epoch: this.promised } }
    this.#enterEpoch(epoch)
    const vote = this.#vote()
    if (this.config === undefined) for (const voter of replicaSet) this.#promisedVoters.add(nameOf(voter))
    return { kind: 'done', response: { kind: 'promised', vote } }
  }

  /** The next page of the replica. Throws if another failover has begun. */
  page({ epoch }: InEpoch, reader: PeerName): Page {
    if (epoch !== this.promised || this.replica === undefined) throw new Error('another failover has begun')
    const pages = this.#readers.get(reader) ?? this.replica.pages(this.context.scheduler.now())
    this.#readers.set(reader, pages)
    return pages.next().value ?? { entities: [], deduplicationRecords: [], isLast: true }
  }

  /** Builds a replica from the sources, and accepts the configuration. */
  install$(installation: Installation): Observable<Answer> {
    return this.replicaFor$(installation).pipe(
      handle((replica, emit: Emit<Answer>) => emit(this.hold(replica, installation))),
      catchError(() => of(refused)),
    )
  }

  /** Builds the replica for an installation. It reuses the local replica if that equals the only source. Errors if a read fails. */
  replicaFor$({ config: { shard, epoch }, branch, sources }: Installation): Observable<ShardReplica> {
    const { replica, context } = this
    if (sources.length === 1 && replica?.isAt(sources[0])) return of(replica)
    const pageSources = sources.map(({ process, rank }) => ({
      rank,
      page$: () => context.messages.request$(nameOf(process), pageTopic, { shard, epoch }),
    }))
    return new ReplicaBuilder({ branch, epoch, version: 0 }, pageSources, context).build$()
  }

  /** Completes an installation with the result of `replicaFor$`. */
  hold(replica: ShardReplica, { config, branch }: Installation): Answer {
    if (config.epoch !== this.promised || this.#isClosed) return refused
    const { hasAnsweredAlone } = this
    replica.beginEpoch(config.epoch, branch)
    this.replica = replica
    // Until the configuration is chosen, a rival failover may continue from a replica that lacks those changes.
    if (hasAnsweredAlone) this.#unacknowledgedHead = this.head
    return this.accept(config)
  }

  /** The proposer installs both new replicas before it sends `accept`, so a former replica can drop its data. */
  accept(config: ShardConfig): Answer {
    if (config.epoch !== this.promised) return refused
    this.config = config
    this.offeredReplicaSet = undefined
    this.quorumTimeout.end()
    if (!replicasIn(config.replicaSet).includes(this.context.placement.self)) {
      this.replica = undefined
      this.#readers.clear()
    }
    this.#changed.next()
    return done
  }

  /** Makes this process the owner. Only its own failover calls this. */
  serve({ epoch, replicaSet }: ShardConfig): Answer {
    if (epoch !== this.promised || this.replica === undefined || this.#isClosed) return refused
    this.mustAskAll = false
    this.owner = new Owner(this.number, this.replica, replicaSet, this.context, () => this.resign())
    this.#changed.next()
    return done
  }

  /**
   * A chosen configuration needs no earlier promise, because its failover has had its quorums. But a replica of another
   * branch must stay until a failover has merged it.
   */
  learn({ config, branch }: ChosenConfig): Answer {
    if (config.epoch < this.promised || this.#hasOtherBranchThan(branch)) return refused
    if (config.epoch > this.promised) this.#enterEpoch(config.epoch)
    if (this.replica !== undefined && this.replica.epoch < config.epoch && this.hasAnsweredAlone) {
      // The failover has not read this replica. The owner will merge it when a catch-up request names another branch.
      this.replica.branch = newBranch(this.context.random)
      return refused
    }
    this.#unacknowledgedHead = undefined
    return this.accept(config)
  }

  // The RPCs between two failovers.

  /** The backup applies only changes of the epoch that it has promised, and only without a gap. */
  append({ epoch, version, change }: RequestOf<typeof appendRpc>): Answer {
    if (epoch !== this.promised || this.replica?.version !== version - 1) return refused
    const whole = this.replica.fromPatches(change)
    if (whole === undefined) return refused
    this.replica.apply(whole, this.context.scheduler.now())
    return done
  }

  /**
   * Returns the chosen configuration. If the voter could not learn it, the owner resigns, and its next failover
   * includes that voter.
   */
  catchUp({ epoch, branch }: RequestOf<typeof catchUpRpc>): Answer<ChosenConfig> {
    const { owner, config, replica } = this
    if (owner === undefined || config === undefined || replica === undefined) return refused
    const canLearn = epoch <= config.epoch && (branch === undefined || branch === replica.branch)
    if (canLearn) return { kind: 'done', response: { config, branch: replica.branch } }
    this.resignForMerge()
    return refused
  }

  /** Records that a leaving process offers its replica of this configuration. */
  noteOffer({ epoch }: ShardConfig): void {
    if (epoch > (this.#firstOffer?.epoch ?? 0)) this.#firstOffer = { epoch, atMs: this.context.scheduler.now() }
  }

  /**
   * A spare may replace only an older replica of its own branch. It is needed only if the failover is blocked or late,
   * because a normal failover copies the replica itself.
   */
  needsSpare(position: Position, config: ShardConfig): boolean {
    const isNewer = !this.#hasOtherBranchThan(position.branch) && !this.replica?.includes(position)
    return isNewer && (this.isBlocked || this.#awaitsFailoverOf(config)) && !this.#isClosed
  }

  /** Keeps the replica of a leaving process, with its configuration. */
  keepSpare(replica: ShardReplica, config: ShardConfig): Answer {
    if (!this.needsSpare(replica, config)) return refused
    // The last vote of this process did not mention the spare. A higher promise stops any failover that relies on it.
    this.#enterEpoch(Math.max(this.promised, config.epoch) + 1)
    this.replica = replica
    if (config.epoch > (this.config?.epoch ?? 0)) this.config = config
    this.#changed.next()
    return done
  }

  /** Whether this process has answered commands alone, although the other voters have chosen a configuration without it. */
  hasAnsweredDespite({ epoch, replicaSet, formerReplicaSets }: ShardConfig): boolean {
    if (this.replica === undefined || !this.hasAnsweredAlone) return false
    const isChosen = formerReplicaSets.length === 0
    return isChosen && epoch > this.replica.epoch && !replicaSet.includes(this.context.placement.self)
  }

  resignForMerge(): void {
    this.mustAskAll = true
    this.resign()
  }

  resign(): void {
    if (this.owner === undefined) return
    const { hasOpenTurns } = this.owner
    this.owner.stop()
    if (this.context.prefersAvailability && hasOpenTurns) this.#unacknowledgedHead = this.head
    this.owner = undefined
    this.#changed.next()
  }

  /** Stops serving, and refuses all further failovers. */
  close(): void {
    this.#isClosed = true
    this.resign()
  }

  #enterEpoch(epoch: number): void {
    this.promised = epoch
    this.#readers.clear()
    this.resign()
  }

  /**
   * Whether no failover has reached this process, although a replica of the configuration is gone or has been leaving
   * for a long time. The cluster may detect the failure of one replica only after the other has left.
   */
  #awaitsFailoverOf({ epoch, replicaSet }: ShardConfig): boolean {
    const { placement, scheduler } = this.context
    if (this.promised > epoch) return false
    const isLate = this.#firstOffer?.epoch === epoch && scheduler.now() - this.#firstOffer.atMs >= lateFailoverMs
    return isLate || replicasIn(replicaSet).some((process) => placement.isGone(nameOf(process)))
  }

  #hasOtherBranchThan(branch: ChosenConfig['branch']): boolean {
    return this.replica !== undefined && this.replica.branch !== branch
  }

  #vote(): Vote {
    const { config, head } = this
    const { placement } = this.context
    const { wait } = this.quorumTimeout
    if (config === undefined) return { mayKnowMore: placement.mayKnow(this.number, this.#promisedVoters), wait }
    const lostVoters = config.replicaSet.filter((voter) => !placement.live.includes(voter))
    return { config, head, hasAnsweredAlone: this.hasAnsweredAlone || undefined, lostVoters, wait }
  }
}
