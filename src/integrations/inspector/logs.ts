import { diagnosticKinds, explainFailure } from '../../gossip/for-features.js'
import { BoundedMap } from '../../lib/pure/bounded-map.js'
import type { Diagnostic, MembershipEvent } from '../../gossip/index.js'
import type { JobStatus } from '../../features/jobs/index.js'
import type { LoggedEvent, LoggedJob, LoggedRun } from './message.js'
import type { OwnEvent } from './own-events.js'
import type { WorkEvent } from './work-states.js'

/** Limits are per kind, so a deploy or a flood of diagnostics can't evict an earlier failure. */
const maxPerMembershipKind = 300
const maxPerDiagnosticKind = 30
/** A diagnostic or expiry that recurs within this time is merged into the existing entry. */
const repeatWithinMs = 120_000
const maxTextLength = 1000
const maxKeysPerEntry = 3

/**
 * A node's recent membership events, expiries, diagnostics and status changes. Repeated diagnostics share one entry.
 */
export class EventLog {
  readonly #byKind = new Map<LoggedEvent['kind'], BoundedMap<string, LoggedEvent>>()
  readonly #lastExpiryByPeer = new BoundedMap<string, LoggedEvent>(maxPerMembershipKind)

  /** Entries are replaced rather than mutated, so they can be compared by identity. */
  get all(): readonly LoggedEvent[] {
    return [...this.#byKind.values()].flatMap((events) => [...events.values()])
  }

  addMembership(event: MembershipEvent): void {
    const { kind, peer, at } = event
    if (kind === 'forgotten') return // this event follows every departure and adds no information
    const evidence = event.kind === 'failed' && { text: explainFailure(event) }
    this.#set({ id: `${at} ${kind} ${peer}`, at, kind, peer, ...evidence }, maxPerMembershipKind)
  }

  addWork(peer: string, { kind, reasons }: WorkEvent, at: number, mayBeOlder: boolean): void {
    this.#set({ id: `${at} ${kind} ${peer}`, at, kind, peer, reasons, mayBeOlder }, maxPerMembershipKind)
  }

  addOwn({ change, reasons }: OwnEvent, at: number): void {
    this.#set({ id: `${at} ${change}`, at, kind: 'status', text: change, reasons }, maxPerMembershipKind)
  }

  addExpiry(peer: string, key: string, at: number): void {
    const earlier = repeatedAt(at, this.#lastExpiryByPeer.get(peer))
    const keys = [...new Set(earlier?.keys).add(key)].slice(-maxKeysPerEntry)
    const event: LoggedEvent = { id: `${at} expired ${peer}`, at, kind: 'expired', peer, ...earlier, keys }
    this.#lastExpiryByPeer.set(peer, event)
    this.#set(event, maxPerMembershipKind)
  }

  addDiagnostic(diagnostic: Diagnostic, at: number): void {
    const { kind, severity, peer, address, key, limit, count = 0 } = diagnostic
    const subject = JSON.stringify([kind, peer ?? address, kind.startsWith('job-') ? key : limit?.name])
    const latest = [...(this.#byKind.get(kind)?.values() ?? [])].findLast(({ id }) => id.endsWith(subject))
    const earlier = repeatedAt(at, latest)
    const isLoss = kind === 'messages-lost' || kind === 'messages-missed'
    const event: LoggedEvent = {
      ...(earlier ?? { id: `${at} ${subject}`, at, kind, severity, peer }),
      text: textOf(diagnostic),
      ...(isLoss && { lostMessages: (earlier?.lostMessages ?? 0) + count }),
    }
    this.#set(event, maxPerDiagnosticKind)
  }

  #set(event: LoggedEvent, maxOfKind: number): void {
    this.#byKind.getOrInsertComputed(event.kind, () => new BoundedMap(maxOfKind)).set(event.id, event)
  }
}

/** Returns the entry with its repeat count incremented, or `undefined` if it's too old to merge into. */
const repeatedAt = (at: number, event: LoggedEvent | undefined): LoggedEvent | undefined => {
  if (event === undefined || at - (event.repeated?.lastAt ?? event.at) > repeatWithinMs) return undefined
  return { ...event, repeated: { times: (event.repeated?.times ?? 1) + 1, lastAt: at } }
}

const textOf = (diagnostic: Diagnostic): string => {
  const { kind, message } = diagnostic
  const { redacted } = diagnosticKinds[kind]
  const replacement = redacted ? redacted(diagnostic) : undefined
  if (replacement !== undefined) return `${replacement}; its log has the details`
  // In V8, a slice references the original string. Clone it so the full message can be garbage collected.
  return message.length > maxTextLength ? structuredClone(`${message.slice(0, maxTextLength)}…`) : message
}

const maxRuns = 10

/** Keeps a short run history for recently active jobs. The cluster itself remembers only one run per job. */
export class JobLog {
  readonly #scheduled = new BoundedMap<string, LoggedJob>(200)
  /**
   * One-off jobs have a separate limit. An application can start any number of them, so with a shared limit they could
   * evict the scheduled jobs.
   */
  readonly #once = new BoundedMap<string, LoggedJob>(20)

  /** Jobs are replaced rather than mutated, so they can be compared by identity. */
  get all(): readonly LoggedJob[] {
    return [...this.#scheduled.values(), ...this.#once.values()]
  }

  add({ name, kind, lastRun, nextRunAt }: JobStatus): void {
    const isScheduled = kind === 'schedule'
    const jobs = isScheduled ? this.#scheduled : this.#once
    const { runs = [], lastFailure } = jobs.get(name) ?? {}
    const run = lastRun && { ...lastRun, scheduledAt: lastRun.scheduledAt?.getTime() }
    jobs.set(name, {
      id: `${kind}:${name}`,
      name,
      isScheduled,
      nextRunAt: nextRunAt?.getTime(),
      runs: run === undefined ? runs : withRun(runs, run),
      lastFailure: run?.state === 'failed' ? run : lastFailure,
    })
  }
}

const withRun = (runs: readonly LoggedRun[], run: LoggedRun): readonly LoggedRun[] => {
  const others = runs.flatMap((other): LoggedRun[] => {
    const isSameRun = other.scheduledAt === run.scheduledAt
    if (isSameRun && other.attempt === run.attempt) return []
    if (other.state !== 'running') return [other]
    // This entry still says `running`, but has been superseded. If it's an earlier attempt at the same run, it was
    // interrupted. If it's a different run, we missed its outcome (during a partition, for example), so drop it.
    return isSameRun ? [{ ...other, state: 'interrupted' }] : []
  })
  return [...others, run].slice(-maxRuns)
}
