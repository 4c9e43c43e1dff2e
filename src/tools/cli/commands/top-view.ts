import { defaultIfEmpty, exhaustMap, filter, merge, mergeMap, type Observable, tap, timer } from 'rxjs'
import type { NodeFigures } from '../../../gossip/node/contract/traffic.js'
import type { Json, MembershipEvent, Peer } from '../../../gossip/index.js'
import type { JobStatus } from '../../../features/jobs/index.js'
import { jobsFormat, recordsName, statusOf } from '../../../features/jobs/record.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { exhaustMapBy } from '../../../lib/pure/operators.js'
import { versionOf } from '../../../gossip/node/contract/format.js'
import { formatAge, formatCount, formatNextRun, memberStates, stateOf } from '../../../features/common/words.js'
import { replyTimeoutMs } from '../cluster.js'
import type { Observer } from '../observer.js'
import { keyText, lineOf, type TextTable, tableOf } from '../text.js'
import { type Member, memberColumns, valuesColumn } from './members.js'

/** A member, plus the share of keys that it owns (if any), formatted for display. */
export type TopMember = Member & { readonly share: string | undefined }

type MemberRow = TopMember & { readonly latest?: NodeFigures; readonly earlier?: NodeFigures | undefined }

const maxEvents = 5
/** In terminals narrower than this, we hide addresses to make room for stats and values. */
const columnsForAddress = 140

const styles = { plain: 0, title: 1, quiet: 2, heading: 7, bad: 31 }
type Style = keyof typeof styles

interface ScreenLine {
  readonly style: Style
  readonly text: string
}

const styleOf = (kind: string | undefined): Style => (kind === 'failed' ? 'bad' : kind === 'left' ? 'quiet' : 'plain')

const countOrNone = (count = 0): string => (count > 0 ? formatCount(count) : '')

/** Formats a counter's rate. Returns nothing if the counter went down, which means the member restarted. */
const perSecond = ({ latest, earlier }: MemberRow, count: 'messages' | 'requests'): string | undefined => {
  if (!latest || !earlier || latest[count] === 0 || latest[count] < earlier[count]) return undefined
  return formatCount((1000 * (latest[count] - earlier[count])) / (latest.atMs - earlier.atMs))
}

const figureColumns: TextTable<MemberRow> = {
  LAG: ({ latest }) => latest && formatDuration(latest.lagMs),
  'MSG/S': (row) => perSecond(row, 'messages'),
  'REQ/S': (row) => perSecond(row, 'requests'),
  ERRORS: ({ latest }) => countOrNone(latest?.errors),
  RELAYED: ({ latest }) => countOrNone(latest?.relayedPeers),
  OWNS: ({ share }) => share,
}

const jobColumns = (nowMs: number): TextTable<JobStatus> => ({
  JOB: ({ name }) => keyText(name),
  'NEXT RUN': ({ kind, nextRunAt }) =>
    kind === 'once' ? 'runs once' : nextRunAt ? formatNextRun(+nextRunAt - nowMs) : 'none',
  'LAST RUN': ({ lastRun }) => {
    if (lastRun === undefined) return 'none yet'
    const { state, scheduledAt, node, error } = lastRun
    const when = scheduledAt === undefined ? '' : ` ${formatAge(nowMs - +scheduledAt)}`
    return keyText(`${state}${when} on ${node}${error === undefined ? '' : `: ${error}`}`)
  },
})

/** Holds the state for `top` and renders its screen. */
export class TopView {
  jobs: readonly JobStatus[] = []
  /** Explains why `jobs` may be incomplete when a replica or record uses another release's format. */
  jobsProblem: string | undefined
  /** The members shown by the last call to `lines`. */
  visibleNames: readonly string[] = []
  readonly #figures = new Map<string, Pick<MemberRow, 'latest' | 'earlier'>>()
  #events: readonly ScreenLine[] = []
  #firstRow = 0
  #pageRows = 1

  constructor(
    private readonly cluster: string,
    private readonly observer: Pick<Observer, 'sourceName' | 'silentForMs'>,
    private readonly hasColors: boolean,
  ) {}

  add(event: MembershipEvent): void {
    this.#figures.delete(event.peer)
    if (event.kind === 'forgotten') return
    this.#events = [{ style: styleOf(event.kind), text: lineOf(event) }, ...this.#events.slice(0, maxEvents - 1)]
  }

  /** Records a member's latest stats. Pass `undefined` if it didn't respond. */
  setFigures(name: string, latest: NodeFigures | undefined): void {
    this.#figures.set(name, latest ? { latest, earlier: this.#figures.get(name)?.latest } : {})
  }

  scroll(key: string): void {
    const steps: Record<string, number> = { up: -1, down: 1, pageup: -this.#pageRows, pagedown: this.#pageRows }
    this.#firstRow += steps[key] ?? 0
  }

  /** Renders one line per terminal row. Jobs and events each get at most a quarter of the screen. */
  lines(members: readonly TopMember[], { width, height }: { width: number; height: number }, nowMs: number): string[] {
    const sections: ScreenLine[][] = [this.#jobLines(nowMs), [{ style: 'heading', text: 'EVENTS' }, ...this.#events]]
    const below = sections
      .map((lines) => lines.slice(0, height / 4))
      .flatMap((lines) => (lines.length > 1 ? lines : []))
    this.#pageRows = Math.max(1, height - below.length - 3)
    this.#firstRow = Math.max(0, Math.min(this.#firstRow, members.length - this.#pageRows))
    const lines = [this.#title(members), ...this.#table(members, width), ...below, this.#footer(members.length)]
    return lines.slice(0, height).map(({ style, text }) => {
      const fitted = text.length > width ? `${text.slice(0, width - 1)}…` : text.padEnd(width)
      return this.hasColors ? `\u001b[${styles[style]}m${fitted}\u001b[0m` : fitted
    })
  }

  #title(members: readonly Member[]): ScreenLine {
    const { sourceName, silentForMs } = this.observer
    if (silentForMs > replyTimeoutMs)
      return { style: 'bad', text: `${this.cluster}: no answer for ${formatDuration(silentForMs)}` }
    const counts = memberStates.flatMap((state) => {
      const { length } = members.filter((member) => stateOf(member) === state)
      return length > 0 ? `${length} ${state}` : []
    })
    return {
      style: 'title',
      text: `${this.cluster}: ${counts.join(', ') || 'no member matches'}, as seen by ${sourceName}`,
    }
  }

  #table(members: readonly TopMember[], width: number): ScreenLine[] {
    const rows = memberStates
      .flatMap((state) => members.filter((member) => stateOf(member) === state))
      .slice(this.#firstRow, this.#firstRow + this.#pageRows)
      .map((member): MemberRow => ({ ...member, ...this.#figures.get(member.name) }))
    this.visibleNames = rows.map(({ name }) => name)
    const address = width < columnsForAddress && { ADDRESS: () => undefined }
    const [heading = '', ...texts] = tableOf(rows, { ...memberColumns, ...address, ...figureColumns, ...valuesColumn })
    const page = Array.from({ length: this.#pageRows }, (_, i): ScreenLine => ({
      style: styleOf(rows[i]?.status),
      text: texts[i] ?? '',
    }))
    return [{ style: 'heading', text: heading }, ...page]
  }

  /** Lists failed jobs first, then the rest by next run time. */
  #jobLines(nowMs: number): ScreenLine[] {
    const rankOf = ({ lastRun, nextRunAt }: JobStatus) =>
      lastRun?.state === 'failed' ? 0 : +(nextRunAt ?? Number.MAX_VALUE)
    const jobs = this.jobs.toSorted((one, other) => rankOf(one) - rankOf(other))
    const [heading = '', ...texts] = tableOf(jobs, jobColumns(nowMs))
    const problem: ScreenLine[] = this.jobsProblem === undefined ? [] : [{ style: 'bad', text: this.jobsProblem }]
    return [
      { style: 'heading', text: jobs.length > 0 ? heading : 'JOB' },
      ...problem,
      ...texts.map((text, i): ScreenLine => ({ style: styleOf(jobs[i]?.lastRun?.state), text })),
    ]
  }

  #footer(members: number): ScreenLine {
    const position = `  ↑↓ scroll  ${this.#firstRow + 1}-${this.#firstRow + this.#pageRows} of ${members}`
    return { style: 'quiet', text: `q quit${members > this.#pageRows ? position : ''}` }
  }
}

/** How often members are polled. Each poll opens a short-lived connection. */
const askIntervalMs = 2000

const explainUnreadableRecord = (records: ReadonlyMap<string, Json>): string | undefined => {
  for (const [key, record] of records) {
    if (statusOf(key, record) !== undefined) continue
    return jobsFormat.explain({
      subject: keyText(key),
      version: versionOf(record),
      consequence: 'it is not listed here',
    })
  }
  return undefined
}

/** Polls for jobs and the visible members' stats. An unresponsive member doesn't delay the others. */
export const askMembers$ = (observer: Observer, view: TopView): Observable<unknown> => {
  const ask$ = (member: Peer): Observable<unknown> =>
    observer.figures$(member).pipe(
      defaultIfEmpty(undefined),
      tap((figures) => view.setFigures(member.name, figures)),
    )
  const figures$ = timer(0, askIntervalMs).pipe(
    mergeMap(() => view.visibleNames.flatMap((name) => observer.gossip.members.get(name) ?? [])),
    filter(({ status }) => status === 'alive'),
    exhaustMapBy(({ name }) => name, ask$),
  )
  const jobs$ = timer(0, askIntervalMs).pipe(
    exhaustMap(() => observer.map$(recordsName).pipe(defaultIfEmpty(new Map<string, Json>()))),
    tap((records) => {
      view.jobs = [...records].flatMap(([key, record]) => statusOf(key, record) ?? [])
      view.jobsProblem = observer.explainOtherFormat(recordsName) ?? explainUnreadableRecord(records)
    }),
  )
  return merge(figures$, jobs$)
}
