import { element, line, polyline, type Svg, text } from './svg.js'

/** A chart's bounding box within the drawing. */
export interface Box {
  readonly left: number
  readonly top: number
  readonly right: number
  readonly bottom: number
}

/** An axis's ticks, and its mapping from values to coordinates. */
export interface Axis {
  readonly place: (value: number) => number
  readonly ticks: readonly { readonly value: number; readonly label: string }[]
}

/** Creates a logarithmic axis that maps the range of `values` to the coordinates between `from` and `to`. */
export const logAxis = (values: readonly number[], from: number, to: number, ticks: readonly number[]): Axis => {
  const min = Math.log(Math.min(...values))
  const max = Math.log(Math.max(...values))
  const span = Math.max(max - min, 1e-9)
  return {
    place: (value) => from + ((Math.log(value) - min) / span) * (to - from),
    ticks: ticks.map((value) => ({ value, label: shortest(value) })),
  }
}

const maxSteps = 8

/** Creates a linear axis from 0 to the largest value, rounded up to a whole step. */
export const linearAxis = (values: readonly number[], from: number, to: number): Axis => {
  const max = Math.max(...values)
  const power = 10 ** Math.floor(Math.log10(max / maxSteps))
  const step = power * ([1, 2, 5].find((digit) => max / (digit * power) <= maxSteps) ?? 10)
  const count = Math.ceil(max / step)
  return {
    place: (value) => from + (value / (count * step)) * (to - from),
    ticks: Array.from({ length: count + 1 }, (_, i) => Number((i * step).toPrecision(6))).map((value) => ({
      value,
      label: shortest(value),
    })),
  }
}

/** Returns the steps of the series 1, 2, 5, 10, 20, 50 ... that are needed to cover `values`. */
export const roundSteps = (values: readonly number[]): number[] => {
  const steps: number[] = []
  const min = Math.min(...values)
  const max = Math.max(...values)
  for (let power = Math.floor(Math.log10(min)) - 1; power <= Math.ceil(Math.log10(max)); power++) {
    for (const digit of [1, 2, 5]) steps.push(Number((digit * 10 ** power).toPrecision(1)))
  }
  const first = steps.findLastIndex((step) => step <= min)
  const last = steps.findIndex((step) => step >= max)
  return steps.slice(Math.max(0, first), last === -1 ? undefined : last + 1)
}

const shortest = (value: number): string =>
  value >= 1e6 || (value > 0 && value < 1e-3) ? value.toExponential(0) : value.toLocaleString('en')

const grid = { stroke: '#ddd', 'stroke-width': 1 }
const frame = { stroke: '#666', 'stroke-width': 1 }

/** Draws a chart's title, grid, tick labels and axis labels. */
export const axes = (
  box: Box,
  x: Axis,
  y: Axis,
  { title, across, up }: { readonly title: string; readonly across: string; readonly up: string },
): Svg[] => [
  text(box.left, box.top - 38, title, { 'font-size': 15, 'font-weight': 600 }),
  text(box.left, box.top - 14, up, { fill: '#555' }),
  ...y.ticks.flatMap(({ value, label }) => [
    line(box.left, y.place(value), box.right, y.place(value), grid),
    text(box.left - 8, y.place(value) + 4, label, { 'text-anchor': 'end' }),
  ]),
  ...x.ticks.flatMap(({ value, label }) => [
    line(x.place(value), box.top, x.place(value), box.bottom, grid),
    text(x.place(value), box.bottom + 20, label, { 'text-anchor': 'middle' }),
  ]),
  line(box.left, box.bottom, box.right, box.bottom, frame),
  line(box.left, box.top, box.left, box.bottom, frame),
  text((box.left + box.right) / 2, box.bottom + 44, across, { 'text-anchor': 'middle', fill: '#555' }),
]

/** A point on a curve. */
export interface Point {
  readonly x: number
  readonly y: number
}

/** A curve's points, label and style. */
export interface Series {
  readonly label: string
  readonly color: string
  readonly dashed?: boolean
  readonly points: readonly Point[]
}

/** Colors from the Okabe-Ito palette, which is designed for colorblind readers. */
export const colors = { blue: '#0072b2', sky: '#56b4e9', green: '#009e73', red: '#d55e00' } as const

/** Draws a curve with a dot at each point. */
export const curve = ({ color, dashed = false, points }: Series): Svg[] => [
  polyline(
    points.map(({ x, y }) => [x, y] as const),
    { stroke: color, 'stroke-width': 2, 'stroke-linejoin': 'round', ...dashes(dashed) },
  ),
  ...points.map(({ x, y }) =>
    element('circle', { cx: x, cy: y, r: 3.5, fill: dashed ? '#fff' : color, stroke: color, 'stroke-width': 1.5 }),
  ),
]

/** Draws the legend below a chart. */
export const legend = ({ left, bottom, right }: Box, series: readonly Omit<Series, 'points'>[]): Svg[] =>
  series.flatMap(({ label, color, dashed = false }, i) => {
    const columns = 2
    const x = left + (i % columns) * ((right - left) / columns)
    const y = bottom + 74 + Math.floor(i / columns) * 22
    const dot = { cx: x + 14, cy: y - 4, r: 3.5, fill: dashed ? '#fff' : color, stroke: color, 'stroke-width': 1.5 }
    return [
      line(x, y - 4, x + 28, y - 4, { stroke: color, 'stroke-width': 2, ...dashes(dashed) }),
      element('circle', dot),
      text(x + 36, y, label),
    ]
  })

const dashes = (dashed: boolean): Readonly<Record<string, string>> => (dashed ? { 'stroke-dasharray': '5 4' } : {})
