import type { Fleet } from '../fleet.js'
import type { Expectation, Journal, Outcome, Observation } from '../journal.js'
import type { Report, View } from '../messages.js'
import type { Results } from '../results.js'
import { type Name, names, type Timeline } from '../timeline.js'

/** State shared by all chapters. */
export interface Stage {
  readonly fleet: Fleet
  readonly journal: Journal
  readonly timeline: Timeline
  readonly results: Results
}

/** The seed, which leaves at the end. */
export const seed: Name = 'ada'
/** The process that is killed and restarted. */
export const victim: Name = 'eve'

export const others = (name: Name): Name[] => names.filter((other) => other !== name)

export const isMembership =
  (kind: string, peer: Name) =>
  (report: Report): boolean =>
    report.kind === 'membership' && report.event.kind === kind && report.event.peer === peer

export const isUpdate =
  (change: string, peer: Name, key: string, value?: string) =>
  (report: Report): boolean =>
    report.kind === 'update' &&
    report.change === change &&
    report.peer === peer &&
    report.key === key &&
    report.value === value

export const isKind =
  (kind: Report['kind']) =>
  (report: Report): boolean =>
    report.kind === kind

/** Creates the same expectation for each of these processes. */
export const each = (by: readonly Name[], what: string, matches: (report: Report) => boolean): Expectation[] =>
  by.map((name) => ({ by: name, what, matches }))

export const msAfter = (startMs: number, seen: readonly Observation[]): number[] =>
  seen.map(({ atMs }) => atMs - startMs)

/** Returns the observations, or throws if an expectation wasn't met. Use it when the demo can't continue otherwise. */
export const need = ({ seen, missing }: Outcome): readonly Observation[] => {
  if (missing.length > 0) throw new Error(missing.join('; '))
  return seen
}

/** Waits for a process to report its address, ignoring reports from before `sinceMs`. */
export async function addressOf(journal: Journal, name: Name, sinceMs: number): Promise<string> {
  const [observation] = need(await journal.expect(each([name], 'start listening', isKind('started')), sinceMs))
  if (observation?.report.kind !== 'started') throw new Error(`${name} has no address`)
  return `${observation.report.host}:${observation.report.port}`
}

/** Asks each process in `by` for its current view of its peers. */
export async function look(
  { fleet, journal }: Pick<Stage, 'fleet' | 'journal'>,
  by: readonly Name[],
): Promise<Map<Name, Readonly<Record<string, View>>>> {
  const askedMs = performance.now()
  for (const name of by) fleet.order(name, { kind: 'look' })
  const { seen } = await journal.expect(each(by, 'answer', isKind('looked')), askedMs)
  return new Map(seen.flatMap(({ by: name, report }) => (report.kind === 'looked' ? [[name, report.peers]] : [])))
}

/** Formats the minimum and maximum, as in `5.8 to 6.7`. */
export const range = (values: readonly number[]): string =>
  values.length === 0 ? '?' : `${Math.min(...values).toFixed(1)} to ${Math.max(...values).toFixed(1)}`
