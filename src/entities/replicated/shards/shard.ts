import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  endWith,
  map,
  type Observable,
  of,
  repeat,
  startWith,
  Subject,
  takeWhile,
  tap,
} from 'rxjs'
import { type Emit, handle, perform } from '../../../core/lib/operators.js'
import type { PeerName } from '../../../index.js'
import type { EntitiesContext } from '../../context.js'
import {
  type Answer,
  type Config,
  done,
  type Head,
  type InEpoch,
  type Installation,
  type Page,
  type PromiseResponse,
  refused,
  type Release,
  type ReplicationRpcs,
  replicaSetsOf,
  type Vote,
} from '../../cluster/rpcs.js'
import { backupIn, replicasIn, nameOf, type ReplicaSet } from '../../cluster/replica-set.js'
import { ShardReplica } from './shard-replica.js'
import { Owner } from './owner.js'
import { QuorumTimeout } from './quorum-timeout.js'

/** What one process knows and holds of one shard, and how it answers the steps of that shard's owner. */
export class Shard {
  /** The highest epoch that this process has promised. */
  promised = 0
  /** The configuration of the latest takeover that has reached this process. */
  config: Config | undefined
  /** The team that this process has offered to a backup, until it accepts a configuration. The backup may have accepted that team. */
  offeredTeam: ReplicaSet | undefined
  /** Exists while this process is a holder in that configuration. */
  copy: ShardReplica | undefined
  /** Exists while this process serves the shard. */
  owner: Owner | undefined
  /** Whether the next takeover of this process must hear all processes, because one of them may have another branch. */
  mustAskAll = false
  readonly patience: QuorumTimeout
  /** The voters of the teams that this process has promised before its first configuration. They may have installed one. */
  readonly #promisedVoters = new Set<PeerName>()
  #waitingCallers = 0
  #isClosed = false
  /** The pages that each new holder has not taken yet. */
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
    private readonly context: EntitiesContext,
  ) {
    this.patience = new QuorumTimeout(context.scheduler)
  }

  /** The teams that the next takeover may need, as far as this process knows. */
  get teams(): readonly ReplicaSet[] {
    const accepted = this.config === undefined ? [] : replicaSetsOf(this.config)
    return this.offeredTeam === undefined ? accepted : [...accepted, this.offeredTeam]
  }

  /** Whether a takeover may need this process. */
  get isVoter(): boolean {
    return this.teams.some((team) => team.includes(this.context.placement.self))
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

  // The steps of a takeover, in their order.

  /** After its promise, the process stops serving, and refuses all steps of lower epochs. So its copy no longer changes. */
  promise({ epoch, team, wait }: ReplicationRpcs['promise']['request']): Answer<PromiseResponse> {
    if (this.#isClosed) return refused
    this.patience.adopt(wait)
    if (epoch <= this.promised) return { kind: 'done', response: { kind: 'outbid', epoch: this.promised } }
    this.#enterEpoch(epoch)
    const vote = this.#vote()
    if (this.config === undefined) for (const voter of team) this.#promisedVoters.add(nameOf(voter))
    return { kind: 'done', response: { kind: 'promised', vote } }
  }

  /** The next page of this copy for a new holder. Throws if another takeover has begun. */
  page({ epoch }: InEpoch, reader: PeerName): Page {
    if (epoch !== this.promised || this.copy === undefined) throw new Error('another takeover has begun')
    const pages = this.#readers.get(reader) ?? this.copy.pages(this.context.scheduler.now())
    this.#readers.set(reader, pages)
    return pages.next().value ?? { entities: [], deduplicationRecords: [], isLast: true }
  }

  /** Makes this process a holder, and accepts the configuration. */
  install$(installation: Installation): Observable<Answer> {
    return this.copyFor$(installation).pipe(
      handle((copy, emit: Emit<Answer>) => emit(this.hold(copy, installation))),
      catchError(() => of(refused)),
    )
  }

  /** The first half of an installation. It reads the sources, unless this process has the only one already, and errors if that fails. */
  copyFor$({ config, sources }: Installation): Observable<ShardReplica> {
    const { copy: own } = this
    const isOwn = ({ branch, epoch, version }: Head): boolean =>
      own?.branch === branch && own.epoch === epoch && own.version === version
    return own !== undefined && sources.length === 1 && sources.every(isOwn) ? of(own) : this.#read$(config, sources)
  }

  /** The second half of an installation. */
  hold(copy: ShardReplica, { config, branch }: Installation): Answer {
    if (config.epoch !== this.promised || this.#isClosed) return refused
    copy.beginEpoch(config.epoch, branch)
    this.copy = copy
    return this.accept(config)
  }

  /** Both holders have their copies before any other process gets this step, so that process can drop its own. */
  accept(config: Config): Answer {
    if (config.epoch !== this.promised) return refused
    this.config = config
    this.offeredTeam = undefined
    this.patience.end()
    if (!replicasIn(config.team).includes(this.context.placement.self)) {
      this.copy = undefined
      this.#readers.clear()
    }
    this.#changed.next()
    return done
  }

  /** Makes this process the owner. Only its own takeover calls this. */
  serve({ epoch, team }: Config): Answer {
    if (epoch !== this.promised || this.copy === undefined || this.#isClosed) return refused
    this.mustAskAll = false
    this.owner = new Owner(this.number, this.copy, backupIn(team), this.context, () => this.resign())
    this.#changed.next()
    return done
  }

  /**
   * Takes the release of the former teams. It needs no earlier promise, because the takeover has had its majorities. But only a takeover
   * may drop the copy of another branch.
   */
  learn({ config, branch }: Release): Answer {
    if (config.epoch < this.promised || this.#hasOtherBranchThan(branch)) return refused
    if (config.epoch > this.promised) this.#enterEpoch(config.epoch)
    return this.accept(config)
  }

  // The steps between two takeovers.

  /** The backup takes each change of its epoch, and in order. */
  append({ epoch, version, change }: ReplicationRpcs['append']['request']): Answer {
    if (epoch !== this.promised || this.copy?.version !== version - 1) return refused
    const whole = this.copy.fromPatches(change)
    if (whole === undefined) return refused
    this.copy.apply(whole, this.context.scheduler.now())
    return done
  }

  /** Tells a voter the release that it has missed. Only a voter that could not learn it causes another takeover. */
  nudge({ epoch, branch }: ReplicationRpcs['nudge']['request']): Answer<Release> {
    const { owner, config, copy } = this
    if (owner === undefined || config === undefined || copy === undefined) return refused
    const canLearn = epoch <= config.epoch && (branch === undefined || branch === copy.branch)
    if (canLearn) return { kind: 'done', response: { config, branch: copy.branch } }
    this.mustAskAll = true
    this.resign()
    return refused
  }

  resign(): void {
    if (this.owner === undefined) return
    this.owner.stop()
    this.owner = undefined
    this.#changed.next()
  }

  /** The process promises and serves no more. */
  close(): void {
    this.#isClosed = true
    this.resign()
  }

  #enterEpoch(epoch: number): void {
    this.promised = epoch
    this.#readers.clear()
    this.resign()
  }

  #hasOtherBranchThan(branch: Release['branch']): boolean {
    return this.copy !== undefined && this.copy.branch !== branch
  }

  #vote(): Vote {
    const { config, copy } = this
    const { placement } = this.context
    const { wait } = this.patience
    if (config === undefined) return { mayKnowMore: placement.mayKnow(this.number, this.#promisedVoters), wait }
    if (copy === undefined) return { config, wait }
    const { branch, epoch, version, isEmpty } = copy
    return { config, head: { process: placement.self, branch, epoch, version, isEmpty }, wait }
  }

  /** Reads the sources one after the other, page by page, and emits the combined copy. */
  #read$({ shard, epoch }: InEpoch, sources: readonly Head[]): Observable<ShardReplica> {
    const { messages, scheduler, reports } = this.context
    const copy = new ShardReplica()
    const pagesOf$ = ({ process }: Head): Observable<Page> =>
      defer(() => messages.request$(nameOf(process), 'page', { shard, epoch })).pipe(
        repeat(),
        takeWhile(({ isLast }) => !isLast, true),
      )
    const add = (page: Page): void => {
      const conflicts = copy.merge(page, scheduler.now())
      if (conflicts.length > 0) reports.noteConflicts(conflicts)
    }
    return concat(...sources.map(pagesOf$)).pipe(perform(add), endWith(copy))
  }
}
