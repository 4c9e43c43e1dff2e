import { axes, type Box, curve, legend, logAxis, roundSteps } from './chart.js'
import { drawing, type Svg } from './svg.js'

/** A system and its results at several cluster sizes. */
interface System<Run> {
  readonly label: string
  readonly color: string
  readonly runs: readonly Run[]
}

/** The metric that one chart plots. Values must be positive, because the axes are logarithmic. */
interface Measure<Run> {
  readonly title: string
  readonly unit: string
  readonly valueOf: (run: Run) => number
}

const width = 480
const height = 350

/** Draws a log-log chart for each measure, two per row, with one curve per system. */
export const chartsBySize = <Run extends { readonly size: number }>(
  title: string,
  systems: readonly System<Run>[],
  measures: readonly Measure<Run>[],
): Svg => {
  const allRuns = systems.flatMap(({ runs }) => runs)
  const sizes = [...new Set(allRuns.map(({ size }) => size))]
  const charts = measures.flatMap(({ title, unit, valueOf }, index) => {
    const box = boxOf(index)
    const steps = roundSteps(allRuns.map(valueOf))
    const x = logAxis(sizes, box.left, box.right, sizes)
    const y = logAxis(steps, box.bottom, box.top, steps)
    const curves = systems.flatMap(({ runs, ...style }) =>
      curve({ ...style, points: runs.map((run) => ({ x: x.place(run.size), y: y.place(valueOf(run)) })) }),
    )
    return [...axes(box, x, y, { title, across: 'processes', up: unit }), ...curves]
  })
  const lastRow = { ...boxOf(measures.length - 1), left: boxOf(0).left }
  return drawing(2 * width, lastRow.bottom + 115, title, ...charts, ...legend(lastRow, systems))
}

const boxOf = (index: number): Box => {
  const left = (index % 2) * width
  const top = Math.floor(index / 2) * height
  return { left: left + 70, top: top + 70, right: left + width - 30, bottom: top + height - 50 }
}
