import { writeFileSync } from 'node:fs'
import { distinctUntilChanged, map, type Observable } from 'rxjs'
import { SimulatedCluster } from '../../src/tools/testing/index.js'
import { card, cardWidth } from '../charts/card.js'
import { element, line, type Svg, text } from '../charts/svg.js'
import type { Run } from '../lib/report.js'

const figure = 'images/streams.svg'
const title = 'What the streams of a node emit while its peers write, join, crash and leave'
const description =
  'A marble diagram of three streams on the node ada. Each write by a peer appears on updates$. ' +
  'A start, a crash and a leave change peers$. Only the crash appears on failures$.'
const durationMs = 9500
const top = 52
const bottom = 432
/** The spacing between stream timelines. `left` is the position of the first one. */
const columnWidth = 82
const left = 176

interface Mark {
  readonly atMs: number
  readonly label: string
}

interface Stream {
  readonly name: string
  readonly color: 'blue' | 'green' | 'red'
  readonly marks: readonly Mark[]
}

/** What the peers did, and what ada's streams emitted. */
interface Recording {
  readonly actions: readonly Mark[]
  readonly streams: readonly Stream[]
}

/** Draws a marble diagram of a simulated run. */
export const run: Run = ({ write }) => {
  const svg = draw(simulate())
  if (write) writeFileSync(`docs/${figure}`, svg)
  return Promise.resolve(
    `![${description}](../${figure})\n\nRecorded from three simulated nodes with default options and 1 ms of latency.`,
  )
}

const simulate = (): Recording => {
  const cluster = new SimulatedCluster<{ load: number }>({ link: { latencyMs: 1 } })
  const start = (name: string) => cluster.start(name, { options: { name } })
  const ada = start('ada')
  const bob = start('bob')
  cluster.advanceBy(5000)

  const startMs = cluster.scheduler.now()
  const record = (name: string, color: Stream['color'], labels$: Observable<string>): Stream => {
    const marks: Mark[] = []
    labels$.subscribe((label) => marks.push({ atMs: cluster.scheduler.now() - startMs, label }))
    return { name, color, marks }
  }
  const livePeers$ = ada.peers$.pipe(
    map((peers) => [...peers.values()].flatMap(({ name, status }) => (status === 'alive' ? [name] : [])).join(', ')),
    distinctUntilChanged(),
    map((names) => names || 'none'),
  )
  const streams = [
    record('updates$', 'blue', ada.updates$.pipe(map(({ peer, value }) => `${peer} ${value}`))),
    record('peers$', 'green', livePeers$),
    record('failures$', 'red', ada.failures$.pipe(map(({ peer }) => peer))),
  ]
  const actions = [
    { atMs: 1000, label: 'bob sets 0.3', act: () => bob.set('load', 0.3) },
    { atMs: 3000, label: 'cleo starts', act: () => start('cleo') },
    { atMs: 5000, label: 'cleo sets 0.8', act: () => cluster.gossip('cleo').set('load', 0.8) },
    { atMs: 7000, label: 'bob crashes', act: () => cluster.crash('bob') },
    { atMs: 9000, label: 'cleo leaves', act: () => cluster.leave('cleo') },
  ]
  for (const { atMs, act } of actions) cluster.scheduler.schedule(act, atMs)
  cluster.advanceBy(durationMs)
  return { actions, streams }
}

const yOf = (atMs: number): number => top + ((bottom - top) * atMs) / durationMs

/** Draws the diagram with time running downward, so that the labels fit on a phone. */
const draw = ({ actions, streams }: Recording): Svg => {
  const rows = actions.flatMap(({ atMs, label }) => [
    line(16, yOf(atMs), cardWidth - 16, yOf(atMs), { class: 'grid' }),
    text(16, yOf(atMs) - 8, label),
    text(16, yOf(atMs) + 18, `${atMs / 1000} s`, { class: 'muted' }),
  ])
  return card(bottom + 24, title, text(16, 28, 'The peers', { 'font-weight': 600 }), ...rows, ...streams.map(column))
}

const column = ({ name, color, marks }: Stream, index: number): Svg => {
  const x = left + index * columnWidth
  const marbles = marks.flatMap(({ atMs, label }) => [
    element('rect', {
      x: x - 36,
      y: yOf(atMs) - 12,
      width: 72,
      height: 24,
      rx: 12,
      class: 'card',
      stroke: 'currentColor',
    }),
    text(x, yOf(atMs) + 4.5, label, { 'font-size': 13 }),
  ])
  return element(
    'g',
    { class: color, 'text-anchor': 'middle', 'stroke-width': 1.5 },
    text(x, 28, name, { 'font-weight': 600 }),
    line(x, top - 12, x, bottom + 8, {}),
    ...marbles,
  )
}
