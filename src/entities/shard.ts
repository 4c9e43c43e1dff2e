import {
  catchError,
  concat,
  defer,
  distinctUntilChanged,
  EMPTY,
  endWith,
  first,
  ignoreElements,
  map,
  merge,
  type Observable,
  of,
  reduce,
  repeat,
  startWith,
  Subject,
  switchMap,
  takeWhile,
  timer,
} from 'rxjs'
import type { PeerName } from '../index.js'
import type { EntitiesContext } from './context.js'
import {
  type Config,
  Copy,
  type Head,
  holdersIn,
  nameOf,
  shardCount,
  shardOf,
  type Step,
  type Steps,
  type Topics,
  type Vote,
} from './protocol.js'
import { Owner } from './owner.js'

/** A process that leaves checks this often whether its handover is complete. */
const handoverCheckMs = 50

export class Holder {
  readonly shards: readonly Shard[]
  #isClosed = false
  readonly changed$: Observable<unknown>

  constructor(private readonly context: EntitiesContext) {
    const { messages, bundles } = context
    this.shards = Array.from({ length: shardCount }, (_, number) => new Shard(number, context))
    this.changed$ = merge(...this.shards.map(({ changed$ }) => changed$))
    const at = ({ shard }: Pick<Step, 'shard'>): Shard => this.shards[shard] as Shard
    bundles.answer('run', (batch, respond) => {
      const { owner } = at(batch)
      return owner === undefined ? respond(null) : owner.run(batch, respond)
    })
    bundles.answer('append', (change, respond) => respond(at(change).append(change)))
    bundles.answer('promise', (step, respond) => respond(this.#isClosed ? null : at(step).promise(step)))
    bundles.answer('install', (step, respond) => at(step.config).install$(step).subscribe(respond))
    bundles.answer('accept', (config, respond) => respond(at(config).accept(config)))
    bundles.answer('nudge', (step, respond) => respond(at(step).nudge(step)))
    messages.answer('page', (step, { peer }) => at(step).page(step, peer))
    messages.answerStream('watch', (id) => at({ shard: shardOf(id) }).watch$(id))
  }

  /** How the shards are spread, for the metrics and the dashboard. */
  get counts(): Record<'owned' | 'backedUp' | 'withoutBackup', number> {
    const owners = this.shards.flatMap(({ owner }) => owner ?? [])
    const backedUp = this.shards.filter(({ config }) => config?.teams[0][1] === this.context.placement.self).length
    return { owned: owners.length, backedUp, withoutBackup: owners.filter(({ backup }) => backup === undefined).length }
  }

  get hasEntities(): boolean {
    return this.shards.some(({ copy }) => (copy?.entities.size ?? 0) > 0)
  }

  /** Completes when no takeover needs this process, and it is idle. The last process saves its entities instead. */
  handover$(isIdle: () => boolean): Observable<unknown> {
    const { placement, scheduler, save } = this.context
    const isServedAlone = ({ owner }: Shard): boolean => owner !== undefined && owner.backup === undefined
    const isLast = (): boolean =>
      placement.live.every((process) => process === placement.self) &&
      this.shards.every((shard) => !shard.isVoter || isServedAlone(shard))
    const isReplaced = (): boolean =>
      !placement.candidates.includes(placement.self) && !this.shards.some(({ isVoter }) => isVoter)
    // A failed process may only be cut off, and return in time.
    const isWorthWaiting = (): boolean => this.hasEntities && (save !== undefined || placement.missing.length > 0)
    const saveAll$ = (): Observable<unknown> => merge(...this.shards.map(({ owner }) => owner?.evict$() ?? EMPTY))
    return defer(() => (save !== undefined && isLast() ? saveAll$() : EMPTY)).pipe(
      ignoreElements(),
      endWith(undefined),
      repeat({ delay: () => timer(handoverCheckMs, scheduler) }),
      first(() => isIdle() && (isReplaced() || (isLast() && !isWorthWaiting()))),
    )
  }

  close(): void {
    this.#isClosed = true
    for (const shard of this.shards) shard.resign()
  }
}

/** What one process knows and holds of one shard, and how it answers the steps of that shard's owner. */
export class Shard {
  readonly #changed = new Subject<void>()
  readonly #readers = new Map<PeerName, ReturnType<Copy['pages']>>()
  promised = 0
  /** The configuration of the latest takeover that has reached this process. */
  config: Config | undefined
  copy: Copy | undefined
  /** Exists while this process serves the shard. */
  owner: Owner | undefined

  /** Emits when the configuration or the owner has changed. */
  readonly changed$ = this.#changed.asObservable()
  readonly owner$ = this.changed$.pipe(
    startWith(undefined),
    map(() => this.owner),
    distinctUntilChanged(),
  )

  constructor(
    readonly number: number,
    private readonly context: EntitiesContext,
  ) {}

  /** Whether a takeover may need this process. */
  get isVoter(): boolean {
    return this.config?.teams.some((team) => team.includes(this.context.placement.self)) ?? false
  }

  promise({ epoch }: Step): Vote {
    if (epoch <= this.promised) return { rival: this.promised }
    this.promised = epoch
    this.#readers.clear()
    this.resign()
    if (this.config === undefined) return { mayKnowMore: this.context.placement.mayKnowMore }
    if (this.copy === undefined) return { config: this.config }
    const { copy, config, context } = this
    const { branch, version } = copy
    const isEmpty = copy.entities.size + copy.callers.size === 0
    return { config, head: { process: context.placement.self, branch, epoch: copy.epoch, version, isEmpty } }
  }

  /** A copy does not change between a promise and the end of its takeover, so each reader just continues its iteration. */
  page({ epoch }: Step, reader: PeerName): Topics['page']['response'] {
    if (epoch !== this.promised || this.copy === undefined) throw new Error('another takeover has begun')
    const pages = this.#readers.get(reader) ?? this.copy.pages(this.context.scheduler.now())
    this.#readers.set(reader, pages)
    return pages.next().value ?? { rows: [], isLast: true }
  }

  /** Makes this process a holder. It reads the sources, unless it has the only one already. */
  install$({ config, branch, sources }: Steps['install'][0]): Observable<true | null> {
    const { copy: own } = this
    const isOwn = ({ branch, epoch, version }: Head): boolean =>
      own?.branch === branch && own.epoch === epoch && own.version === version
    const copy$ =
      own !== undefined && sources.length === 1 && sources.every(isOwn) ? of(own) : this.#read$(config, sources)
    return copy$.pipe(
      map((copy) => {
        if (config.epoch === this.promised) this.copy = Object.assign(copy, { branch, epoch: config.epoch, version: 0 })
        return this.accept(config)
      }),
      catchError(() => of(null)),
    )
  }

  /** Both holders have their copies before any other process gets this step, so that process can drop its own. */
  accept(config: Config): true | null {
    if (config.epoch !== this.promised) return null
    this.config = config
    if (!holdersIn(config.teams[0]).includes(this.context.placement.self)) {
      this.copy = undefined
      this.#readers.clear()
    }
    this.#changed.next()
    return true
  }

  append({ epoch, version, rows }: Steps['append'][0]): true | null {
    const { copy } = this
    if (epoch !== this.promised || copy?.version !== version - 1) return null
    copy.put(rows, this.context.scheduler.now())
    copy.version = version
    return true
  }

  /** The confirmed states of an entity, whenever this process serves the shard. */
  watch$(id: string): Observable<Topics['watch']['response']> {
    return this.owner$.pipe(switchMap((owner) => owner?.watch$(id) ?? EMPTY))
  }

  /** A process with another epoch has missed the takeover, or has made one of its own. The next takeover includes it. */
  nudge({ epoch }: Step): true {
    if (epoch !== this.config?.epoch) this.resign()
    return true
  }

  serve({ epoch, teams: [team] }: Config): void {
    if (epoch !== this.promised || this.copy === undefined) throw new Error('another takeover has begun')
    this.owner = new Owner(this.number, this.copy, team[1], this.context, () => this.resign())
    this.#changed.next()
  }

  resign(): void {
    const { owner } = this
    this.owner = undefined
    owner?.unsubscribe()
    this.#changed.next()
  }

  #read$({ shard, epoch }: Step, sources: readonly Head[]): Observable<Copy> {
    const { messages, scheduler } = this.context
    const pagesOf$ = ({ process }: Head): Observable<Topics['page']['response']> =>
      defer(() => messages.request(nameOf(process), 'page', { shard, epoch })).pipe(
        repeat(),
        takeWhile(({ isLast }) => !isLast, true),
      )
    return concat(...sources.map(pagesOf$)).pipe(
      reduce((copy, { rows }) => (copy.put(rows, scheduler.now()), copy), new Copy()),
    )
  }
}
