import { Component, computed, inject, linkedSignal, signal } from '@angular/core'
import type { LoggedEvent } from '../message.js'
import { formatCount } from '../../../features/common/words.js'
import { formatTime } from './format.js'
import { History } from './history.js'
import { NodeLink } from './nodes.js'
import { View } from './view.js'

/** Events of the same kind are grouped into one row if they're this close together, as in a partition or deploy. */
const burstIntervalMs = 30_000
const minBurstSize = 3
const rowsPerPage = 50

const statusTexts: Readonly<Record<string, string>> = {
  joining: 'This node started',
  starting: 'This node joined',
  ready: 'This node became ready',
  draining: 'This node started draining',
  stopped: 'This node stopped',
}

export const isProblem = ({ kind, severity = 'info' }: LoggedEvent): boolean => kind === 'failed' || severity !== 'info'

/** When an event last occurred. */
export const lastAtOf = ({ at, repeated }: LoggedEvent): number => repeated?.lastAt ?? at

/** A row in the list: either a single event or a burst of events of the same kind. */
interface Row {
  /** The oldest event. */
  readonly first: LoggedEvent
  readonly events: LoggedEvent[]
}

/**
 * Returns the time that a row is sorted by. Diagnostics and expiries use their latest occurrence, so ongoing problems
 * stay on top. Other events use their first occurrence.
 */
const rowAt = ({ first, events }: Row): number =>
  first.severity || first.keys ? Math.max(...events.map(lastAtOf)) : first.at

/** Lists membership events, expiries and diagnostics, newest first. Filtered to the selected member, if any. */
@Component({
  selector: 'event-list',
  imports: [NodeLink],
  template: `
    <div class="heading">
      <h2>Events and diagnostics</h2>
      <label><input type="checkbox" (change)="onlyProblems.set(box.checked)" #box /> Only problems</label>
    </div>
    <ol tabindex="0" aria-label="Events and diagnostics">
      @for (row of rows().slice(0, limit()); track row.first.id) {
        @let event = row.first;
        <li
          [class]="event.severity ?? event.kind"
          (pointerenter)="view.cursorAt.set(rowAt(row))"
          (pointerleave)="view.cursorAt.set(undefined)"
        >
          <i class="mark"></i>
          <time>{{ spanOf(row) }}</time>
          <b>
            @if (event.kind === 'status') {
              {{ statusTexts[event.text ?? ''] }}
            } @else if (event.severity) {
              {{ event.kind }} <small>{{ event.severity }}</small>
            } @else if (event.keys) {
              {{ formatCount(timesOf(row)) }} {{ timesOf(row) > 1 ? 'values' : 'value' }}
              @if (row.events.length === 1) {
                of <node-link [name]="event.peer ?? ''" />
              }
              expired
            } @else if (row.events.length > 1) {
              {{ peersOf(row).length }} {{ peersOf(row).length > 1 ? 'nodes' : 'node' }} {{ event.kind }}
            } @else {
              <node-link [name]="event.peer ?? ''" /> {{ event.kind }}
            }
          </b>
          @if (event.text && event.kind !== 'status') {
            <p>{{ row.events.length > 1 ? 'First event: ' : '' }}{{ event.text }}</p>
          }
          @if (event.keys; as keys) {
            <p>{{ keys.join(', ') }}{{ timesOf(row) > keys.length ? ', …' : '' }}</p>
          } @else if (totalsOf(row); as totals) {
            <p>{{ totals }}</p>
          }
          @if (row.events.length > 1 || (event.severity && event.peer && event.peer !== view.peer())) {
            @let peers = peersOf(row);
            @let shown = expanded() === event.id ? peers : peers.slice(0, 3);
            <p class="peers">
              @for (peer of shown; track peer) {
                <node-link [name]="peer" />
              }
              @if (shown.length < peers.length) {
                <button type="button" (click)="expanded.set(event.id)">{{ peers.length - shown.length }} more</button>
              }
            </p>
          }
        </li>
      } @empty {
        <li class="quiet empty">Nothing since {{ timeOf(history.node().recordedSince) }}.</li>
      }
      @if (rows().length > limit()) {
        <li class="empty">
          <button type="button" (click)="limit.set(limit() + ${rowsPerPage})">Show older events</button>
        </li>
      }
    </ol>
  `,
})
export class Events {
  readonly history = inject(History)
  readonly view = inject(View)
  readonly statusTexts = statusTexts
  readonly rowAt = rowAt
  readonly formatCount = formatCount
  readonly onlyProblems = signal(false)
  /** The id of the row that is expanded to show all its peers. */
  readonly expanded = signal('')
  readonly limit = linkedSignal({ source: this.view.peer, computation: () => rowsPerPage })
  readonly #ownName = computed(() => this.history.node().name)

  readonly rows = computed(() => {
    const open = this.view.peer()
    const isAboutOpen = ({ peer = this.#ownName() }: LoggedEvent): boolean => open === undefined || peer === open
    const events = this.history
      .events()
      .filter((event) => isAboutOpen(event) && (!this.onlyProblems() || isProblem(event)))
    return rowsOf(events.sort((one, other) => one.at - other.at)).reverse()
  })

  timeOf(at: number): string {
    return formatTime(at, this.history.node().at)
  }

  /**
   * Formats a row's time range. A rolling deploy produces one row for the nodes that left and another for those that
   * came back, and the two overlap in time. Showing only their start times would suggest that every node left before
   * any came back.
   */
  spanOf({ first, events }: Row): string {
    const lastAt = Math.max(...events.map(lastAtOf))
    const from = this.timeOf(first.at)
    return from === this.timeOf(lastAt) ? from : `${from} – ${formatTime(lastAt, first.at)}`
  }

  peersOf({ events }: Row): readonly string[] {
    return [...new Set(events.flatMap(({ peer }) => peer ?? []))]
  }

  timesOf({ events }: Row): number {
    return events.reduce((sum, { repeated }) => sum + (repeated?.times ?? 1), 0)
  }

  /** Describes how often a row's event occurred. Returns an empty string if it happened only once. */
  totalsOf({ first, events }: Row): string {
    const times = this.timesOf({ first, events })
    if (times === 1 || (first.severity === undefined && times === this.peersOf({ first, events }).length)) return ''
    const lost = events.reduce((sum, { lostMessages = 0 }) => sum + lostMessages, 0)
    return `This happened ${formatCount(times)} times${lost > 0 ? `, with ${formatCount(lost)} messages in total` : ''}.`
  }
}

/** Groups events into rows. Both input and output are sorted oldest first. */
const rowsOf = (events: readonly LoggedEvent[]): Row[] => {
  const bursts: Row[] = []
  const latestOfKind = new Map<string, Row>()
  for (const event of events) {
    const burst = event.kind === 'status' ? undefined : latestOfKind.get(event.kind)
    if (burst !== undefined && event.at - (burst.events.at(-1)?.at ?? 0) <= burstIntervalMs) burst.events.push(event)
    else {
      const row = { first: event, events: [event] }
      bursts.push(row)
      latestOfKind.set(event.kind, row)
    }
  }
  return bursts
    .flatMap((row) =>
      row.events.length >= minBurstSize ? row : row.events.map((first) => ({ first, events: [first] })),
    )
    .sort((one, other) => rowAt(one) - rowAt(other))
}
