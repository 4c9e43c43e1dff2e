import { Component, computed, inject } from '@angular/core'
import { type ByPeer, highest, peersPerSample } from '../message.js'
import { formatDuration } from '../../../lib/pure/clock.js'
import { Chart, type ChartOptions, type Line } from './chart.js'
import { History } from './history.js'
import { Nodes, notableLagMs } from './nodes.js'
import { failuresOf } from './results.js'
import { View } from './view.js'

/** The number of peer colors in the stylesheet. */
const maxNamedPeers = 4

const members: ChartOptions = {
  title: 'Members',
  summary: 'now',
  minTop: 1,
  isZoomed: true,
  lines: [{ label: 'alive', color: 'ready', read: ({ alive }) => alive }],
}

const ofThisNode: readonly ChartOptions[] = [
  {
    title: 'Messages per second',
    summary: 'now',
    minTop: 10,
    lines: [
      { label: 'sent', color: 'color-0', read: ({ sent, durationMs }) => (1000 * sent) / durationMs },
      { label: 'received', color: 'color-2', read: ({ received, durationMs }) => (1000 * received) / durationMs },
    ],
  },
  {
    title: 'Requests per second',
    summary: 'now',
    minTop: 10,
    lines: [
      { label: 'answered', color: 'color-0', read: ({ requests: { OK = 0 }, durationMs }) => (1000 * OK) / durationMs },
    ],
  },
  {
    title: 'Failed requests',
    summary: 'sum',
    minTop: 10,
    lines: [{ label: 'errors', color: 'failed', hasBars: true, read: ({ requests }) => failuresOf(requests) }],
  },
  {
    title: 'Relayed peers',
    summary: 'peak',
    minTop: 2,
    lines: [{ label: 'peers', color: 'color-1', read: ({ relayed }) => relayed }],
  },
  {
    title: 'Lost messages',
    summary: 'sum',
    minTop: 10,
    lines: [
      { label: 'given up', color: 'failed', hasBars: true, read: ({ lost }) => lost },
      { label: 'missed', color: 'color-1', hasBars: true, read: ({ missed }) => missed },
    ],
  },
  {
    title: 'Dropped writes',
    summary: 'sum',
    minTop: 10,
    lines: [{ label: 'by sinks', color: 'failed', hasBars: true, read: ({ droppedWrites }) => droppedWrites }],
  },
  {
    title: 'Process pauses',
    summary: 'sum',
    minTop: 1000,
    format: formatDuration,
    lines: [{ label: 'blocked', color: 'color-1', hasBars: true, read: ({ pauseMs }) => pauseMs }],
  },
  {
    title: 'Queued writes',
    summary: 'peak',
    minTop: 10,
    lines: [{ label: 'keys', color: 'color-0', read: ({ waitingKeys }) => waitingKeys }],
  },
]

/** The charts for the overview or the selected member. */
@Component({
  selector: 'history-charts',
  imports: [Chart],
  template: `
    @if (!isOwnPage()) {
      <time-chart class="large" [options]="phi()" [maxTicks]="5" />
      <p class="quiet">
        Phi combines a peer's silence, its failed probes and reports from other nodes. A peer above the threshold fails
        only if it does not answer probes.
        @if (hasGaps()) {
          The history keeps the ${peersPerSample} highest values per sample, so the chart has gaps.
        }
      </p>
    }
    <div class="small-charts">
      @for (options of shown(); track options.title) {
        <time-chart [options]="options" />
      }
    </div>
  `,
})
export class Charts {
  readonly #history = inject(History)
  readonly #nodes = inject(Nodes)
  readonly #view = inject(View)

  readonly isOwnPage = computed(
    () => this.#view.peer() !== undefined && this.#view.peer() === this.#history.node().name,
  )
  readonly hasGaps = computed(
    () => this.#view.peer() !== undefined && this.#view.samples().some(({ phi }) => phi.length === peersPerSample),
  )

  readonly phi = computed((): ChartOptions => {
    const { suspectPhi } = this.#history.node()
    return {
      title: 'Suspicion (phi)',
      summary: 'peak',
      minTop: 3 * suspectPhi,
      threshold: suspectPhi,
      lines: this.#phiLines(suspectPhi),
    }
  })

  /**
   * The charts to show. All-zero charts are hidden: they mean that a feature is unused or a problem hasn't occurred.
   */
  readonly shown = computed(() => {
    const hasData = ({ read }: Line): boolean => this.#view.samples().some((sample) => (read(sample) ?? 0) > 0)
    return this.#others().filter(({ lines }) => lines.some(hasData))
  })

  readonly #others = computed((): readonly ChartOptions[] => {
    if (this.isOwnPage()) return ofThisNode
    const open = this.#view.peer()
    const isWanted = (peer: string): boolean => open === undefined || peer === open
    const lag: ChartOptions = {
      title: 'Replication lag',
      summary: 'peak',
      minTop: notableLagMs,
      format: formatDuration,
      lines: [
        {
          label: open === undefined ? 'all peers' : 'this peer',
          color: 'color-0',
          read: ({ lagMs }) => valueOf(lagMs, isWanted) ?? 0,
        },
      ],
    }
    return open === undefined ? [members, lag, ...ofThisNode] : [lag]
  })

  /**
   * Returns a line for the selected peer, or one line per peer in a small cluster. In larger clusters, only peers that
   * reached the threshold are shown by name. They're drawn as bars because their data has gaps: each sample only
   * includes the peers with the highest phi.
   */
  #phiLines(suspectPhi: number): readonly Line[] {
    const peaks = highest(this.#view.samples().flatMap(({ phi }) => phi))
    const lineOf = (peer: string, i: number): Line => ({
      peer,
      label: this.#nodes.labelOf(peer),
      color: `color-${i}`,
      read: ({ phi }) => valueOf(phi, (name) => name === peer),
    })
    const open = this.#view.peer()
    if (open !== undefined) return [{ ...lineOf(open, 0), hasBars: this.hasGaps() }]
    if (peaks.length <= maxNamedPeers)
      return peaks
        .map(([peer]) => peer)
        .sort()
        .map(lineOf)

    const suspected = peaks.filter(([, peak]) => peak >= suspectPhi).slice(0, maxNamedPeers)
    const named = suspected.map(([peer]) => peer).sort()
    const barsOf = (peer: string, i: number): Line => ({
      ...lineOf(peer, i),
      hasBars: true,
      read: ({ phi }) => valueOf(phi, (name, value) => name === peer && value >= suspectPhi),
    })
    const others: Line = {
      label: named.length > 0 ? 'all others' : 'all peers',
      color: 'others',
      read: ({ phi }) => valueOf(phi, (name, value) => !named.includes(name) || value < suspectPhi),
    }
    return [...named.map(barsOf), others]
  }
}

/** Returns the highest value among the matching peers. */
const valueOf = (values: ByPeer, isWanted: (peer: string, value: number) => boolean): number | undefined =>
  values.find(([peer, value]) => isWanted(peer, value))?.[1]
