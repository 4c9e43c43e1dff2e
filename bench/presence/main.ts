import { type ChildProcess, fork } from 'node:child_process'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import {
  digits,
  markdown,
  mean,
  median,
  milliseconds,
  paragraphs,
  progress,
  type Run,
  seconds,
  sum,
  whole,
} from '../lib/report.js'
import { callerOf, stopProcesses, track } from '../messages/processes.js'
import type { Commands } from './node.js'

const call = callerOf<Commands>()
const names = ['ada', 'bob', 'cem']
const joinsPerSecond = 2000

type Row = readonly [title: string, figure: string]

const count = (value: number): string => Math.round(value).toLocaleString('en')
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6
const startProcess = (): ChildProcess =>
  track(fork(fileURLToPath(new URL('node.js', import.meta.url)), { execArgv: [...process.execArgv, '--expose-gc'] }))
const onAll = <T>(nodes: readonly ChildProcess[], run: (node: ChildProcess) => Promise<T>): Promise<T[]> =>
  Promise.all(nodes.map(run))

const untilListed = async (node: ChildProcess, entries: number): Promise<void> => {
  const endMs = nowMs() + 60_000
  for (let listed = 0; listed < entries; listed = await call(node, 'listedCount')) {
    if (nowMs() > endMs) throw new Error(`after 60 s, a process lists only ${listed} of ${entries} entries`)
    await setTimeout(100)
  }
}

/** Presence on three processes: they fill it, users come and go, one process is killed, and another replaces it. */
export const run: Run = async ({ runs, quick }) => {
  const entries = quick ? 18_000 : 300_000
  const churnMs = quick ? 2000 : 20_000 * runs
  const rows: Row[] = []
  const add = (...more: readonly Row[]): void => {
    for (const row of more) progress(row.join(': '))
    rows.push(...more)
  }

  const nodes = names.map(startProcess)
  const seeds: string[] = []
  for (const [i, node] of nodes.entries()) seeds.push(await call(node, 'start', names[i]!, seeds, entries))
  add(...(await fill(nodes, entries)))
  add(...(await churn(nodes, churnMs)))
  add(...(await kill(nodes)))

  const remaining = (entries * 2) / 3
  const newcomer = startProcess()
  await call(newcomer, 'liveHeapBytes') // the process has loaded its modules
  const startMs = nowMs()
  await call(newcomer, 'start', 'dan', seeds, entries)
  await call(newcomer, 'fill', 0)
  await untilListed(newcomer, 0.999 * remaining)
  add([`a new process lists 99.9 % of ${count(remaining)} changing entries`, seconds(nowMs() - startMs)])
  add(...(await verify([...nodes.slice(0, 2), newcomer])))
  stopProcesses()

  add(await changeCosts(entries / 6))
  return paragraphs(
    `Three processes on loopback, with default options and a Zod schema, hold ${count(entries)} entries. One room has ` +
      `${count(entries / 6)} of them, the others about ten each. During the joins and leaves, each process follows both streams ` +
      'of the large room and of 1,000 others. Each figure is one sample.',
    markdown(['', 'measured'], rows),
  )
}

const fill = async (nodes: readonly ChildProcess[], entries: number): Promise<Row[]> => {
  const heapBytes = async () => mean(await onAll(nodes, (node) => call(node, 'liveHeapBytes')))
  const [before, startMs] = [await heapBytes(), nowMs()]
  await onAll(nodes, async (node) => {
    await call(node, 'fill', entries / nodes.length)
    await untilListed(node, entries)
  })
  const tookMs = nowMs() - startMs
  return [
    [`from empty until all processes list ${count(entries)} entries`, seconds(tookMs)],
    ['heap of each process for an entry', `${whole(((await heapBytes()) - before) / entries)} B`],
  ]
}

const churn = async (nodes: readonly ChildProcess[], durationMs: number): Promise<Row[]> => {
  await onAll(nodes, (node) => call(node, 'startChurn', joinsPerSecond / nodes.length))
  const take = async () => ({ figures: await onAll(nodes, (node) => call(node, 'takeFigures')), atMs: nowMs() })
  const before = await take()
  await setTimeout(durationMs)
  const after = await take()
  const perMs = (key: 'joins' | 'cpuMs'): number =>
    sum(after.figures.map((figures, i) => figures[key] - before.figures[i]![key])) / (after.atMs - before.atMs)
  const latenciesMs = after.figures.flatMap((figures) => figures.latenciesMs).sort((a, b) => a - b)
  const p99Ms = latenciesMs[Math.floor(0.99 * latenciesMs.length)]!
  return [
    [`joins a second for ${durationMs / 1000} s, and as many leaves`, count(1000 * perMs('joins'))],
    [
      'a join until a peer lists it: median, 99th percentile',
      `${milliseconds(median(latenciesMs))}, ${milliseconds(p99Ms)}`,
    ],
    ['CPU of each process meanwhile', `${digits((100 * perMs('cpuMs')) / nodes.length)} % of a core`],
    [
      'longest pause of an event loop meanwhile',
      milliseconds(Math.max(...after.figures.map(({ pauseMs }) => pauseMs))),
    ],
  ]
}

/** Kills the last node. The joins and leaves of the others go on. */
const kill = async (nodes: readonly ChildProcess[]): Promise<Row[]> => {
  const survivors = nodes.slice(0, -1)
  const gone = onAll(survivors, (node) => call(node, 'untilGone', names.at(-1)!))
  const startMs = nowMs()
  nodes.at(-1)!.kill('SIGKILL')
  const tookMs = Math.max(...(await gone)) - startMs
  await setTimeout(100) // a pause is recorded after it has ended
  const figures = await onAll(survivors, (node) => call(node, 'takeFigures'))
  return [
    ['SIGKILL until no process lists its entries', seconds(tookMs)],
    ['longest pause of an event loop meanwhile', milliseconds(Math.max(...figures.map(({ pauseMs }) => pauseMs)))],
  ]
}

/** Ends the joins and leaves. Throws unless all nodes then list the entries that they have tracked. */
const verify = async (nodes: readonly ChildProcess[]): Promise<Row[]> => {
  await onAll(nodes, (node) => call(node, 'stopChurn'))
  const figures = await onAll(nodes, (node) => call(node, 'takeFigures'))
  const falseFailures = figures.flatMap(({ failedPeers }) => failedPeers).filter((peer) => peer !== names.at(-1))
  await setTimeout(2000)
  const checksums = await onAll(nodes, (node) => call(node, 'checksums'))
  const tracked = sum(checksums.map(({ own }) => own))
  if (checksums.some(({ listed }) => listed !== tracked)) throw new Error('the lists differ from the tracked entries')
  return [
    ['false failures in the whole run', whole(falseFailures.length)],
    ['2 s after the last change, all lists equal the tracked entries', 'yes'],
  ]
}

/** Each room is measured in a process of its own. */
const changeCosts = async (largeRoom: number): Promise<Row> => {
  const costs: string[] = []
  for (const roomSize of [10, largeRoom]) {
    const node = startProcess()
    await call(node, 'start', 'alone', [], 0)
    costs.push(`${digits(await call(node, 'changeUs', roomSize))} µs`)
    stopProcesses()
  }
  return [`CPU for a change on a lone node, in a room of 10 and of ${count(largeRoom)}`, costs.join(', ')]
}
