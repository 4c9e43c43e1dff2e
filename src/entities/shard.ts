import { defer, EMPTY, expand, map, type Observable, of, reduce, Subject } from 'rxjs'
import type { PeerName } from '../index.js'
import type { EntitiesContext } from './context.js'
import { type Copy, isAt, nextPage, Rows } from './copy.js'
import { Owner } from './owner.js'
import { isSameList } from './placement.js'
import { type Change, nameOf, type Page, type Protocol, type Row, type Step, type Vote } from './protocol.js'

type Request<K extends 'promise' | 'page' | 'install' | 'settle'> = Protocol[K]['request']

/** What one node knows and holds of one shard, and how it answers the steps of that shard's owner. */
export class Shard {
  promised = 0
  served = 0
  copy: Copy | undefined
  /** Exists while this node serves the shard. */
  owner: Owner | undefined
  /** Whether the owner counts this process among the voters, as far as this node knows. */
  isVoter = false
  #reading: { offset: number; readonly rows: Iterator<Row> } | undefined

  /** Emits when this node has stopped serving, or a peer has asked for a new takeover. */
  readonly doubts = new Subject<void>()

  constructor(
    readonly number: number,
    private readonly context: EntitiesContext,
    /** Is called when the shard has changed its owner, its copy or its voters. */
    readonly changed: () => void,
  ) {}

  /** Whether this node has a copy or a vote that it should not have. */
  get isMisplaced(): boolean {
    const { placement } = this.context
    const isCopyMisplaced =
      this.copy !== undefined && !isSameList(this.copy.head.holders, placement.holdersOf(this.number))
    return isCopyMisplaced || (this.isVoter && !placement.candidates.includes(placement.self))
  }

  promise({ epoch, served }: Request<'promise'>): Vote {
    this.served = Math.max(this.served, served)
    if (epoch > this.promised) {
      this.promised = epoch
      this.resign()
    }
    return { process: this.context.placement.self, promised: this.promised, served: this.served, head: this.copy?.head }
  }

  page(step: Request<'page'>): Page {
    this.check(step)
    if (step.offset === 0 && this.copy !== undefined) this.#reading = { offset: 0, rows: this.copy.rows.all() }
    if (this.#reading?.offset !== step.offset) throw new Error('the pages of a copy must be read in order')
    const page = nextPage(this.#reading.rows)
    this.#reading.offset += page.rows.length
    if (page.isLast) this.#reading = undefined
    return page
  }

  /** Makes this node the backup. It reads the owner's rows, unless its own copy is the base of the new epoch. */
  install$({ head, base, ...step }: Request<'install'>): Observable<void> {
    this.check(step)
    const rows$ =
      this.copy && isAt(this.copy.head, base) ? of(this.copy.rows) : this.read$(nameOf(head.holders[0] ?? ''), step)
    return rows$.pipe(map((rows) => this.hold(step, { head, rows })))
  }

  settle({ epoch, isVoter, dropsCopy }: Request<'settle'>): void {
    if (epoch < this.promised) throw superseded()
    if (dropsCopy) this.copy = undefined
    this.served = Math.max(this.served, epoch)
    this.isVoter = isVoter
    this.changed()
  }

  /** Applies a change as the backup. */
  append({ epoch, version, rows, voters }: Change): boolean {
    const { copy } = this
    if (epoch !== this.promised || copy?.head.epoch !== epoch || copy.head.version + 1 !== version) return false
    copy.rows.put(rows, this.context.scheduler.now())
    copy.head.version = version
    copy.head.confirmed = [epoch, version]
    copy.head.voters = voters ?? copy.head.voters
    return true
  }

  /** Reads the copy of a node, page by page. */
  read$(peer: PeerName, { shard, epoch }: Step): Observable<Rows> {
    const { messages, scheduler } = this.context
    return defer(() => {
      let offset = 0
      const page$ = defer(() => messages.request(peer, 'page', { shard, epoch, offset }))
      return page$.pipe(
        expand((page) => ((offset += page.rows.length), page.isLast ? EMPTY : page$)),
        reduce((rows, page) => (rows.put(page.rows, scheduler.now()), rows), new Rows()),
      )
    })
  }

  hold(step: Step, copy: Copy): void {
    this.check(step)
    this.copy = copy
    this.changed()
  }

  serve(step: Step, copy: Copy): void {
    this.check(step)
    this.owner = new Owner(this.number, copy, this.context, () => this.resign())
    this.owner.start()
    this.changed()
  }

  resign(): void {
    const { owner } = this
    if (owner === undefined) return
    this.owner = undefined
    owner.stop()
    this.doubts.next()
    this.changed()
  }

  check({ epoch }: Step): void {
    if (epoch !== this.promised) throw superseded()
  }
}

const superseded = (): Error => new Error('another takeover has begun')
