import { Component, computed, inject, input } from '@angular/core'
import type { Sample } from '../message.js'
import { formatCount } from '../../../features/common/words.js'
import { formatMinute, formatSecond } from './format.js'
import { History } from './history.js'
import { View } from './view.js'

/** A time series in a chart. */
export interface Line {
  readonly label: string
  /** A CSS class name. */
  readonly color: string
  /** Returns the line's value in a sample, or `undefined` to leave a gap. */
  readonly read: (sample: Sample) => number | undefined
  readonly hasBars?: boolean
  /** If set, the label links to this peer's page. */
  readonly peer?: string
}

/** What a chart shows. */
export interface ChartOptions {
  readonly title: string
  readonly lines: readonly Line[]
  /** The value shown in the legend when the user isn't hovering over a chart. */
  readonly summary: 'now' | 'peak' | 'sum'
  readonly format?: (value: number) => string
  /** The y-axis always goes at least this high, so that small values in a quiet cluster don't look like spikes. */
  readonly minTop: number
  /** Starts the scale just below the lowest value, so losing one node out of 300 is visible. */
  readonly isZoomed?: boolean
  /**
   * Draws a dashed line at this value and turns off automatic scaling. Values beyond the scale are drawn at the top.
   */
  readonly threshold?: number
}

const minuteMs = 60_000
const tickStepsMs = [0.25, 0.5, 1, 2, 5, 10, 15, 30, 60, 120, 240, 360, 720].map((minutes) => minutes * minuteMs)

/** A chart of the current view's samples. Positions are percentages, so it fits any width without being redrawn. */
@Component({
  selector: 'time-chart',
  template: `
    <figure>
      <figcaption>
        <h3>{{ options().title }}</h3>
        <ul class="legend">
          @for (line of legend(); track line.label) {
            <li [class]="line.color">
              <i class="stroke"></i>
              @if (line.peer; as peer) {
                <a [href]="view.linkTo('node', peer)" [title]="peer">{{ line.label }}</a>&ngsp;
              } @else {
                {{ line.label }}
              }
              <b>{{ line.value }}</b>
            </li>
          }
          @if (options().threshold; as threshold) {
            <li class="failed">
              <i class="stroke dashed"></i> threshold <b>{{ threshold }}</b>
            </li>
          }
        </ul>
      </figcaption>
      <div class="plot" aria-hidden="true" (pointermove)="point($event, plot)" (pointerleave)="unpoint()" #plot>
        <svg viewBox="0 0 100 100" preserveAspectRatio="none">
          @for (path of paths(); track $index) {
            <path [class]="path.color" [class.bars]="path.hasBars" [attr.d]="path.d" />
          }
        </svg>
        <span class="top">{{ format(top()) }}{{ options().threshold ? '+' : '' }}</span>
        <span class="bottom">{{ bottom() }}</span>
        @if (options().threshold; as threshold) {
          <div class="threshold" [style.top.%]="y(threshold)">
            <span class="top">{{ threshold }}</span>
          </div>
        }
        @for (tick of ticks(); track tick.at) {
          <span class="tick" [style.left.%]="x(tick.at)">{{ tick.label }}</span>
        }
        @if (pointed(); as sample) {
          <div class="cursor" [style.left.%]="x(sample.at)">
            <span>{{ formatSecond(sample.at) }}</span>
          </div>
        }
      </div>
    </figure>
  `,
})
export class Chart {
  readonly options = input.required<ChartOptions>()
  readonly maxTicks = input(3)
  readonly view = inject(View)
  readonly formatSecond = formatSecond
  readonly #history = inject(History)

  /** For each line, its value in each sample. */
  readonly #values = computed(() => this.options().lines.map((line) => this.view.samples().map(line.read)))

  readonly top = computed(() => {
    const { minTop, threshold, isZoomed } = this.options()
    const highest = Math.max(minTop, ...this.#values().flatMap(known))
    if (isZoomed) return highest + 1
    return threshold ? minTop : roundUp(highest)
  })

  readonly bottom = computed(() =>
    this.options().isZoomed ? Math.max(0, Math.min(this.top(), ...this.#values().flatMap(known)) - 1) : 0,
  )

  /** SVG paints later paths over earlier ones, so the order is reversed to put the first line on top. */
  readonly paths = computed(() =>
    this.options()
      .lines.map(({ color, hasBars = false }, i) => ({
        color,
        hasBars,
        d: this.#pathOf(this.#values()[i] ?? [], hasBars),
      }))
      .reverse(),
  )

  /** The sample that the pointer is hovering over. */
  readonly pointed = computed(() => {
    const cursorAt = this.view.cursorAt()
    if (cursorAt === undefined || cursorAt < this.view.period().from) return undefined
    return this.view.samples().find(({ at }) => at >= cursorAt)
  })

  readonly legend = computed(() => {
    const { lines, summary } = this.options()
    const pointed = this.pointed()
    // Read "now" from the finest series, because the last sample of a longer one merges up to five minutes.
    const samples = summary === 'now' ? this.#history.series()['5m'] : this.view.samples()
    return lines.map((line) => {
      const value = pointed ? line.read(pointed) : summaries[summary](known(samples.map(line.read)))
      const prefix = summary === 'peak' && pointed === undefined ? 'max ' : ''
      return { ...line, value: value === undefined ? '–' : prefix + this.format(value) }
    })
  })

  /** Axis ticks at round times in the user's time zone, skipping any whose label would overflow an edge. */
  readonly ticks = computed(() => {
    const { from, to } = this.view.period()
    const stepMs = tickStepsMs.find((ms) => (to - from) / ms <= this.maxTicks()) ?? to - from
    const offsetMs = new Date(to).getTimezoneOffset() * minuteMs
    const first = Math.ceil((from - offsetMs) / stepMs) * stepMs + offsetMs
    return Array.from({ length: this.maxTicks() }, (_, i) => first + i * stepMs)
      .filter((at) => this.x(at) > 3 && this.x(at) < (stepMs < minuteMs ? 90 : 96))
      .map((at) => ({ at, label: stepMs < minuteMs ? formatSecond(at) : formatMinute(at) }))
  })

  format(value: number): string {
    return (this.options().format ?? formatCount)(value)
  }

  x(at: number): number {
    const { from, to } = this.view.period()
    return (100 * (at - from)) / (to - from)
  }

  y(value: number): number {
    return 100 * (1 - Math.min(1, (value - this.bottom()) / (this.top() - this.bottom())))
  }

  point({ clientX }: PointerEvent, plot: HTMLElement): void {
    const { from, to } = this.view.period()
    const { left, width } = plot.getBoundingClientRect()
    this.view.cursorAt.set(from + ((clientX - left) / width) * (to - from))
  }

  unpoint(): void {
    this.view.cursorAt.set(undefined)
  }

  #pathOf(values: readonly (number | undefined)[], hasBars: boolean): string {
    const parts = this.view.samples().map(({ at }, i) => {
      const value = values[i]
      if (value === undefined || (hasBars && value === 0)) return ''
      const point = `${this.x(at).toFixed(2)} ${this.y(value).toFixed(1)}`
      if (hasBars) return `M${point}V100`
      return values[i - 1] === undefined ? `M${point}h0` : `L${point}` // `h0` makes a single point visible
    })
    return parts.join('')
  }
}

const known = (values: readonly (number | undefined)[]): number[] => values.filter((value) => value !== undefined)

const summaries: Record<ChartOptions['summary'], (values: readonly number[]) => number | undefined> = {
  now: (values) => values.at(-1),
  peak: (values) => (values.length === 0 ? undefined : Math.max(...values)),
  sum: (values) => values.reduce((sum, value) => sum + value, 0),
}

/** Rounds a value up to the next round number, for the top of the y-axis. */
const roundUp = (value: number): number => {
  const unit = 10 ** Math.floor(Math.log10(value))
  return unit * ([1, 2, 3, 4, 5, 6, 8].find((factor) => factor * unit >= value) ?? 10)
}
