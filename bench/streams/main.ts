import { writeFileSync } from 'node:fs'
import { distinctUntilChanged, map, type Observable } from 'rxjs'
import { SimulatedCluster } from '../../src/testing/index.js'
import { colors } from '../charts/chart.js'
import { drawing, element, line, type Svg, text } from '../charts/svg.js'
import type { Run } from '../lib/report.js'

const figure = 'images/streams.svg'
const title = 'What the streams of a node emit while its peers write, join, crash and leave'
const durationMs = 10_000
const width = 860
const left = 130
const right = 830
const top = 46
const rowHeight = 62

interface Mark {
  readonly atMs: number
  readonly label: string
}

interface Row {
  readonly name: string
  readonly color: string
  readonly marks: readonly Mark[]
}

/** Draws a marble diagram of a simulated run. */
export const run: Run = ({ write }) => {
  const svg = draw(simulate())
  if (write) writeFileSync(`docs/${figure}`, svg)
  return Promise.resolve(
    `![${title}](../${figure})\n\nThree simulated nodes, with default options and a latency of 1 ms.`,
  )
}

const simulate = (): Row[] => {
  const cluster = new SimulatedCluster<{ load: number }>({ link: { latencyMs: 1 } })
  const start = (name: string) => cluster.start(name, { options: { name } })
  const ada = start('ada')
  const bob = start('bob')
  cluster.advanceBy(5000)

  const startMs = cluster.scheduler.now()
  const record = (name: string, color: string, labels$: Observable<string>): Row => {
    const marks: Mark[] = []
    labels$.subscribe((label) => marks.push({ atMs: cluster.scheduler.now() - startMs, label }))
    return { name, color, marks }
  }
  const livePeers$ = ada.peers$.pipe(
    map((peers) => [...peers.values()].flatMap(({ name, status }) => (status === 'alive' ? [name] : [])).join(', ')),
    distinctUntilChanged(),
    map((names) => `alive: ${names || 'none'}`),
  )
  const streams = [
    record('ada.updates$', colors.blue, ada.updates$.pipe(map(({ peer, key, value }) => `${peer}: ${key} = ${value}`))),
    record('ada.peers$', colors.green, livePeers$),
    record('ada.failures$', colors.red, ada.failures$.pipe(map(({ peer }) => `${peer} has failed`))),
  ]
  const actions = [
    { atMs: 1000, label: "bob.set('load', 0.3)", act: () => bob.set('load', 0.3) },
    { atMs: 3000, label: 'cem starts', act: () => start('cem') },
    { atMs: 5000, label: "cem.set('load', 0.8)", act: () => cluster.gossip('cem').set('load', 0.8) },
    { atMs: 7000, label: 'bob is killed', act: () => cluster.crash('bob') },
    { atMs: 9000, label: 'cem.leave()', act: () => cluster.leave('cem') },
  ]
  for (const { atMs, act } of actions) cluster.scheduler.schedule(act, atMs)
  cluster.advanceBy(durationMs)
  return [{ name: 'the peers', color: '#777', marks: actions }, ...streams]
}

const xOf = (atMs: number): number => left + ((right - left) * atMs) / durationMs

const draw = (rows: readonly Row[]): Svg => {
  const bottom = top + (rows.length - 0.5) * rowHeight
  const seconds = Array.from({ length: durationMs / 1000 + 1 }, (_, second) => [
    line(xOf(second * 1000), top, xOf(second * 1000), bottom, { stroke: '#eee' }),
    text(xOf(second * 1000), bottom + 16, `${second} s`, { 'text-anchor': 'middle', fill: '#777' }),
  ])
  const lines = rows.map(({ name, color, marks }, index) => {
    const y = top + index * rowHeight
    return [
      text(left - 18, y + 4, name, { 'text-anchor': 'end', 'font-weight': 'bold', fill: color }),
      line(left, y, right, y, { stroke: color, 'stroke-width': 1.5 }),
      ...marks.flatMap(({ atMs, label }) => [
        element('circle', { cx: xOf(atMs), cy: y, r: 7, fill: color }),
        text(xOf(atMs), y - 14, label, { 'text-anchor': 'middle' }),
      ]),
    ]
  })
  return drawing(width, bottom + 30, title, ...seconds.flat(), ...lines.flat())
}
