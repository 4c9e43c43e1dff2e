import * as t from 'io-ts'
import type { SharedMap } from '../shared-map/index.js'
import type { Timetable } from './timetable.js'

const states = { open: 0, failed: 1, completed: 2 }
const unixMs = t.refinement(t.number, (ms) => !Number.isNaN(new Date(ms).getTime()), 'Unix ms')

/** The latest run of a job. The cluster keeps one record for each job in a shared map, so that a deploy does not lose it. */
export const runRecord = t.intersection([
  t.type({
    /** The scheduled time; 0 for `once`. */
    atMs: unixMs,
    /** 0 in the first record of a schedule, which only marks the time of its registration. */
    attempt: t.number,
    node: t.string,
    state: t.keyof(states),
  }),
  t.partial({
    /** The following time by the expression of the writer. */
    nextMs: unixMs,
    error: t.string,
  }),
])

export type RunRecord = t.TypeOf<typeof runRecord>

export type Records = SharedMap<Record<string, RunRecord>>

/** How far the cluster has come with one job. */
export class Progress {
  #latest: RunRecord | undefined

  /** @param timetable `undefined` for `once`. */
  constructor(
    private readonly records: Records,
    private readonly key: string,
    private readonly timetable: Timetable | undefined,
    readonly registeredMs: number,
  ) {}

  /** The record with the most progress that this node has seen. */
  get latest(): RunRecord | undefined {
    return this.#latest
  }

  /** The scheduled time of the first run that has not ended, or `Infinity`. */
  get dueMs(): number {
    const { timetable, registeredMs } = this
    const latest = this.#latest
    if (latest?.state === 'open') return latest.atMs
    if (timetable === undefined) return latest === undefined ? 0 : Infinity
    if (latest === undefined) return timetable.after(registeredMs)
    // If a deploy has changed the expression, its times before the deploy are not missed runs.
    return timetable.after(Math.max(latest.atMs, Math.min(registeredMs, (latest.nextMs ?? Infinity) - 1)))
  }

  /** Writes the first record of a schedule. Without it, a node that starts after the first run was due would not know of that run. */
  begin(node: string): void {
    if (this.timetable === undefined || this.#latest !== undefined) return
    this.write({ atMs: this.registeredMs, attempt: 0, node, state: 'completed' })
  }

  /** Does nothing if the cluster is further already. */
  write(record: RunRecord, keepMs = Infinity): void {
    if (!isAhead(record, this.#latest)) return
    const nextMs = this.timetable?.after(record.atMs) ?? Infinity
    const whole = nextMs === Infinity ? record : { ...record, nextMs }
    this.records.set(this.key, whole, keepMs === Infinity ? undefined : { ttlMs: keepMs })
    this.#latest = whole
  }

  /**
   * Takes the value of the shared map. The map prefers the latest write, which after a pause or a partition may be about an earlier
   * run. Then this node restores the better record, so that new nodes do not repeat runs.
   */
  receive(record: RunRecord): void {
    const latest = this.#latest
    if (latest !== undefined && isAhead(latest, record)) this.records.set(this.key, latest)
    else this.#latest = record
  }
}

/** Whether record `a` shows more progress than `b`. All nodes decide alike. */
const isAhead = (a: RunRecord, b: RunRecord | undefined): boolean => {
  if (b === undefined) return true
  const lead =
    Math.sign(a.attempt) - Math.sign(b.attempt) ||
    a.atMs - b.atMs ||
    states[a.state] - states[b.state] ||
    a.attempt - b.attempt
  return lead === 0 ? a.node > b.node : lead > 0
}
