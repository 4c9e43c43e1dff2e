import { withoutCode } from './memory.js'
import type { Measures } from './measures.js'
import { digits, kilobytes, markdown, milliseconds, ratio, seconds, titles } from './show.js'
import { median } from './stats.js'
import type { SystemName } from './systems/system.js'

/** All runs of one system. */
export interface Results {
  readonly system: SystemName
  readonly runs: readonly Measures[]
}

interface Line {
  readonly title: string
  readonly of: (run: Measures) => number | undefined
  readonly show: (value: number) => string
}

const lines: readonly Line[] = [
  { title: 'all nodes know each other', of: (run) => run.joinMs, show: seconds },
  { title: 'a write reaches all nodes', of: (run) => run.writeMs, show: seconds },
  { title: 'crash detected by the first node', of: (run) => run.death.firstMs, show: seconds },
  { title: 'crash detected by half of the nodes', of: (run) => run.death.medianMs, show: seconds },
  { title: 'crash detected by all nodes', of: (run) => run.death.lastMs, show: seconds },
  { title: 'cores used at rest, all nodes', of: (run) => run.young.cores, show: digits },
  { title: 'CPU per node-second at rest', of: (run) => run.young.cpuMsPerNodeSecond, show: milliseconds },
  { title: 'CPU per node-second at rest, aged', of: (run) => run.old?.cpuMsPerNodeSecond, show: milliseconds },
  { title: 'bytes sent per node-second at rest', of: (run) => run.young.bytesPerNodeSecond, show: kilobytes },
  { title: 'heap per node', of: (run) => run.young.heap.heapBytes, show: kilobytes },
  { title: 'heap per node without code', of: (run) => withoutCode(run.young.heap), show: kilobytes },
  { title: 'heap per node, aged', of: (run) => run.old?.heap.heapBytes, show: kilobytes },
  { title: 'heap per node without code, aged', of: (run) => run.old && withoutCode(run.old.heap), show: kilobytes },
  { title: 'RSS per node', of: (run) => run.young.rssBytesPerNode, show: kilobytes },
]

/** The medians of all systems, and the ratio of the last system to each other one. */
export const clusterTable = (results: readonly Results[]): string => {
  const compared = results.length > 1
  const base = results.at(-1)
  const header = ['', ...results.map(({ system }) => titles[system])]
  if (compared) header.push(...results.slice(0, -1).map(({ system }) => `${titles[base!.system]} / ${titles[system]}`))
  const rows = lines.flatMap(({ title, of, show }) => {
    const values = results.map(({ runs }) => median(runs.map(of).filter((value) => value !== undefined)))
    if (results.every(({ runs }) => runs.every((run) => of(run) === undefined))) return []
    const ratios = values.slice(0, -1).map((value) => ratio(values.at(-1)! / value))
    return [[title, ...values.map(show), ...(compared ? ratios : [])]]
  })
  const failures = results.map(({ runs }) => runs.map((run) => run.falseFailures).join(', '))
  const noRatios = compared ? results.slice(1).map(() => '') : []
  const sockets = results.map(({ runs }) => median(runs.map((run) => run.young.sockets)).toFixed(0))
  rows.push(['sockets open in the process', ...sockets, ...noRatios])
  rows.push(['false failures, each run', ...failures, ...noRatios])
  const atRest = results.map(({ runs }) => runs.map(({ young }) => young.falseFailures).join(', '))
  rows.push(['false failures at rest, each run', ...atRest, ...noRatios])
  return markdown(header, rows)
}
