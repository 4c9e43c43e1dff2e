import { Component, computed, inject, linkedSignal, signal } from '@angular/core'
import type { LoggedEvent, OwnChange } from '../message.js'
import { printable } from '../../../lib/printable.js'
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
  'standing-down': 'This node stood down',
  'contact-lost': 'This node lost contact with the majority',
  'contact-made': 'This node made contact with the majority',
  'owners-found': 'Keys have an owner again',
} satisfies Record<Exclude<OwnChange, 'idle'>, string>

/** Says what a peer did, for the kinds of event that aren't already verbs. */
const verbs: Readonly<Partial<Record<LoggedEvent['kind'], string>>> = {
  'standing-down': 'stood down',
  draining: 'started draining',
  ready: 'became ready',
}

const isLossOfContact = ({ kind, text }: LoggedEvent): boolean => kind === 'status' && text === 'contact-lost'

export const isProblem = (event: LoggedEvent): boolean =>
  event.kind === 'failed' || (event.severity ?? 'info') !== 'info' || isLossOfContact(event)

/** When an event last occurred. */
export const lastAtOf = ({ at, repeated }: LoggedEvent): number => repeated?.lastAt ?? at

/** Orders the events of one millisecond: a peer arrives before its work changes, and leaves after that. */
const rankOf = ({ kind }: LoggedEvent): number => (kind === 'left' ? 2 : kind in verbs ? 1 : 0)

/** A row in the list: either a single event or a burst of events of the same kind. */
interface Row {
  /** The oldest event. */
  readonly first: LoggedEvent
  readonly events: LoggedEvent[]
}

/**
 * Returns the time that a row is sorted by. Diagnostics and expiries use their latest occurrence, so ongoing problems
 * stay on top. So do stand-downs and returns, so that a flapping peer's current state is on top. Other events use their
 * first occurrence.
 */
const rowAt = ({ first, events }: Row): number =>
  first.severity || first.keys || first.kind === 'standing-down' || first.kind === 'ready'
    ? Math.max(...events.map(lastAtOf))
    : first.at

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
          [class]="classOf(event)"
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
              {{ peersOf(row).length }} {{ peersOf(row).length > 1 ? 'nodes' : 'node' }} {{ verbOf(event) }}
            } @else {
              <node-link [name]="event.peer ?? ''" /> {{ verbOf(event) }}
            }
          </b>
          @if (event.text && event.kind !== 'status') {
            <p>{{ row.events.length > 1 ? 'First event: ' : '' }}{{ event.text }}</p>
          }
          @if (reasonsOf(row); as reasons) {
            <p>{{ reasons }}</p>
          }
          @if (event.mayBeOlder) {
            <p>It may have begun earlier, unseen by this node.</p>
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
    <p class="quiet">
      This node's history starts at {{ timeOf(history.node().recordedSince) }}. For anything earlier, ask an older node.
    </p>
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
    return rowsOf(events.sort((one, other) => one.at - other.at || rankOf(one) - rankOf(other))).reverse()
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

  classOf(event: LoggedEvent): string {
    return isLossOfContact(event) ? 'error' : (event.severity ?? event.kind)
  }

  verbOf({ kind }: LoggedEvent): string {
    return verbs[kind] ?? kind
  }

  /** Lists the reasons for a row's stand-downs. Returns an empty string for other events. */
  reasonsOf({ events }: Row): string {
    const reasons = [...new Set(events.flatMap(({ reasons = [] }) => reasons))]
    return reasons.length === 0 ? '' : `${reasons.length > 1 ? 'Reasons' : 'Reason'}: ${printable(reasons.join(', '))}`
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
