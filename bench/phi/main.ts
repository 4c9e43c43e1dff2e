import { writeFileSync } from 'node:fs'
import { SimulatedCluster } from '../../src/tools/testing/index.js'
import { card } from '../charts/card.js'
import { element, line, polyline, type Svg, text } from '../charts/svg.js'
import type { Run } from '../lib/report.js'

const figure = 'images/phi.svg'
const names = ['ada', 'bob', 'cleo', 'dan', 'eve']
const pauseMs = 4000
/** The start of the plotted range. Times are relative to the fault. */
const fromMs = -2000
const toMs = 8000
const suspectPhi = 3
const topPhi = 12
const left = 44
const right = 376
const panelHeight = 132
const plotHeight = 84

interface Fault {
  readonly name: string
  readonly inject: (cluster: SimulatedCluster) => void
}

interface Sample {
  readonly atMs: number
  readonly phi: number
}

/** What ada observed about bob during one fault. */
interface Recording {
  readonly fault: string
  readonly samples: readonly Sample[]
  readonly failure: Sample | undefined
}

const faults: readonly Fault[] = [
  { name: 'bob crashes', inject: (cluster) => cluster.crash('bob') },
  {
    name: `bob pauses for ${pauseMs / 1000} s`,
    inject: (cluster) => {
      cluster.pause('bob')
      cluster.scheduler.schedule(() => cluster.resume('bob'), pauseMs)
    },
  },
  { name: 'bob hangs', inject: (cluster) => cluster.pause('bob') },
]

/** Simulates each fault, and plots the affected peer's phi over time. */
export const run: Run = ({ write }) => {
  const recordings = faults.map(simulate)
  const svg = draw(recordings)
  if (write) writeFileSync(`docs/${figure}`, svg)
  return Promise.resolve(
    `![Three charts of phi over time. ${recordings.map(summaryOf).join(' ')}](../${figure})\n\n` +
      `Each chart shows one run with ${names.length} simulated nodes, default options and a latency of 1 ms.`,
  )
}

const simulate = ({ name: fault, inject }: Fault): Recording => {
  const cluster = new SimulatedCluster({ link: { latencyMs: 1 } })
  for (const name of names) cluster.start(name, { options: { name } })
  cluster.advanceBy(60_000)

  const faultMs = cluster.scheduler.now() - fromMs
  const sampleOf = (phi: number): Sample => ({ atMs: cluster.scheduler.now() - faultMs, phi })
  const samples: Sample[] = []
  const failures: Sample[] = []
  const ada = cluster.gossip('ada')
  ada.phi$.subscribe((phis) => {
    const phi = phis.get('bob')
    if (phi !== undefined) samples.push(sampleOf(phi))
  })
  ada.failures$.subscribe(({ phi }) => failures.push(sampleOf(phi)))
  cluster.advanceBy(-fromMs)
  inject(cluster)
  cluster.advanceBy(toMs)
  return { fault, samples: [...samples, ...failures], failure: failures[0] }
}

const outcomeOf = ({ failure }: Recording): string =>
  failure === undefined ? 'no failure' : `failed after ${(failure.atMs / 1000).toFixed(1)} s`

const summaryOf = (recording: Recording): string => {
  const highestPhi = Math.max(...recording.samples.map(({ phi }) => phi))
  return `When ${recording.fault}, phi rises to ${highestPhi.toFixed(0)}: ${outcomeOf(recording)}.`
}

const xOf = (atMs: number): number => left + ((right - left) * (atMs - fromMs)) / (toMs - fromMs)

const draw = (recordings: readonly Recording[]): Svg => {
  const bottom = recordings.length * panelHeight
  const ticks = [0, 2, 4, 6, 8].map((second) => text(xOf(second * 1000), bottom + 20, `${second} s`))
  return card(
    bottom + 56,
    'The phi of a peer that crashes, pauses or hangs',
    ...recordings.flatMap((recording, index) => panel(recording, (index + 1) * panelHeight)),
    element(
      'g',
      { class: 'muted', 'text-anchor': 'middle' },
      ...ticks,
      text((left + right) / 2, bottom + 42, 'time since the fault'),
    ),
  )
}

const panel = (recording: Recording, bottom: number): Svg[] => {
  const { fault, samples, failure } = recording
  const yOf = (phi: number): number => bottom - (plotHeight * Math.min(phi, topPhi)) / topPhi
  const top = yOf(topPhi)
  const outcome = { class: failure === undefined ? 'green' : 'red', 'font-weight': 600, 'text-anchor': 'end' }
  const ticks = [0, suspectPhi, 10].map((phi) => text(left - 8, yOf(phi) + 5, String(phi)))
  return [
    text(left, top - 12, fault, { 'font-weight': 600 }),
    text(right, top - 12, outcomeOf(recording), outcome),
    element('g', { class: 'muted', 'text-anchor': 'end' }, text(left - 8, top - 12, 'phi'), ...ticks),
    ...[0, 10].map((phi) => line(left, yOf(phi), right, yOf(phi), { class: 'grid' })),
    line(xOf(0), top, xOf(0), bottom, { class: 'grid' }),
    line(left, yOf(suspectPhi), right, yOf(suspectPhi), { class: 'muted', 'stroke-dasharray': '3 4' }),
    polyline(
      samples.map(({ atMs, phi }) => [xOf(atMs), yOf(phi)] as const),
      { class: 'blue', 'stroke-width': 2.5, 'stroke-linejoin': 'round' },
    ),
    ...(failure === undefined
      ? []
      : [element('circle', { class: 'red', cx: xOf(failure.atMs), cy: yOf(failure.phi), r: 5 })]),
  ]
}
