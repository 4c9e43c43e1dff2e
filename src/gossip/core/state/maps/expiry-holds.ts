import type { PeerName } from '../messages/message.js'

/** A period in which we may have missed renewals. Values due after `fromMs` don't expire until we've caught up. */
export interface Hold {
  /** The period's start and end, on the monotonic clock. */
  readonly fromMs: number
  readonly toMs: number
  /** When we give up waiting, in awake time. */
  readonly timeoutMs: number
}

/** Tells which writers' renewals may be waiting behind their other entries, which arrive in version order. */
export interface Backlogs {
  /** Whether a join is still copying the writer's values. */
  isCopying(writer: PeerName): boolean
  /** Whether a value is overdue, but we're still working through writes that may include its renewal. */
  mayHideRenewal(writer: PeerName, deadlineMs: number): boolean
}

const noBacklogs: Backlogs = { isCopying: () => false, mayHideRenewal: () => false }

/**
 * Decides which values outlive their deadlines because we may not have read their renewals yet. A pause or an
 * observer's outdated view holds every writer's values, and a backlog holds only its own writer's.
 */
export class ExpiryHolds {
  /**
   * Active holds, oldest first. Each hold has its own timeout. If every pause extended one shared timeout, values would
   * never expire on a node that keeps pausing.
   */
  #holds: readonly Hold[] = []

  constructor(private readonly backlogs: Backlogs = noBacklogs) {}

  /** Whether a pause or an observer's view is holding values. */
  get isActive(): boolean {
    return this.#holds.length > 0
  }

  get oldest(): Hold | undefined {
    return this.#holds[0]
  }

  /** Returns the oldest hold that won't time out before `awakeMs`. */
  lastingUntil(awakeMs: number): Hold | undefined {
    return this.#holds.find(({ timeoutMs }) => timeoutMs >= awakeMs)
  }

  begin(hold: Hold): void {
    this.#holds = [...this.#holds, hold]
  }

  end(isOver: (hold: Hold) => boolean): void {
    this.#holds = this.#holds.filter((hold) => !isOver(hold))
  }

  /** Holds the values that are due after an observer's view was taken, until the next view replaces it. */
  holdAfterView(viewMs: number): void {
    this.#holds = [{ fromMs: viewMs, toMs: Infinity, timeoutMs: Infinity }]
  }

  /** Whether a join holds all of a writer's values. The join fetches their renewals, so we don't ask for them. */
  isHeldByJoin(writer: PeerName): boolean {
    return this.backlogs.isCopying(writer)
  }

  /** Whether a value is held because of its own writer's unread entries. */
  isHeldByWriter(writer: PeerName, deadlineMs: number): boolean {
    return this.isHeldByJoin(writer) || this.backlogs.mayHideRenewal(writer, deadlineMs)
  }

  /** Whether all values with this deadline are held, whoever wrote them. */
  isHeldForAll(deadlineMs: number): boolean {
    return deadlineMs > (this.oldest?.fromMs ?? Infinity)
  }
}
