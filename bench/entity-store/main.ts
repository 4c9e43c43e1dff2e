import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { reservePorts } from '../../test/support/ports.js'
import { PostgresServer } from '../../test/support/postgres-server.js'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { markdown, median, milliseconds, paragraphs, progress, ratio, type Run, sum } from '../lib/report.js'
import { measureKeys } from './keys.js'
import type { Commands, System } from './node.js'

interface Sample {
  readonly count: number
  readonly perSecond: number
  readonly medianMs: number
}

interface Scenario {
  readonly title: string
  /** The commands in flight, for each process that sends some. */
  readonly widths: readonly number[]
  readonly ids: number
  readonly figure: 'perSecond' | 'medianMs'
}

const scenarios: readonly Scenario[] = [
  { title: 'commands a second on 1,000 entities, 100 in flight', widths: [34, 33, 33], ids: 1000, figure: 'perSecond' },
  { title: 'commands a second on one entity, 100 in flight', widths: [34, 33, 33], ids: 1, figure: 'perSecond' },
  { title: 'time for a single command', widths: [1], ids: 1000, figure: 'medianMs' },
]

const call = callerOf<Commands>()
const formats = { perSecond: (value: number) => Math.round(value).toLocaleString('en'), medianMs: milliseconds }

/** Entities, beside a transaction with a row lock for each command. */
export const run: Run = async ({ runs, quick }) => {
  const rounds = quick ? 1 : 3 * runs
  const server = new PostgresServer({ port: await reservePorts(), fsync: true })
  process.once('exit', () => void server.stop())
  await server.start()
  try {
    const nodes = await startNodes(server.connectionString)
    const rows: string[][] = []
    let committed = 0
    for (const scenario of scenarios) {
      const pairs = await compare(nodes, scenario, rounds, quick ? 200 : 1500)
      committed += sum(pairs.map(({ entities }) => entities.count))
      rows.push(rowOf(scenario, pairs.slice(1)))
    }
    await checkTotal(server.connectionString, committed)
    return paragraphs(
      'Three processes and PostgreSQL on one machine, with `encryptionKeys` and `fsync`. Each process has a pool of 10 connections, ' +
        `and a state has 220 bytes. The systems take turns, and each figure is the median of ${rounds} rounds.`,
      markdown(['', 'entities', '`SELECT ... FOR UPDATE`', 'ratio'], rows),
      await measureKeys(server.connectionString),
    )
  } finally {
    await killProcesses()
    await server.remove()
  }
}

const startNodes = async (connectionString: string): Promise<RunningProcess[]> => {
  const key = randomBytes(32).toString('base64')
  const nodes = [0, 1, 2].map(() => forkNode(new URL('node.js', import.meta.url)))
  const seeds: string[] = []
  for (const node of nodes) seeds.push(await call(node, 'start', seeds, key, connectionString))
  return nodes
}

/** The first pair of samples only warms up. */
const compare = async (nodes: readonly RunningProcess[], scenario: Scenario, rounds: number, durationMs: number) => {
  const { widths, ids } = scenario
  const sample = async (system: System): Promise<Sample> => {
    const results = await Promise.all(
      widths.map((width, i) => call(nodes[i]!, 'load', system, { width, ids, durationMs })),
    )
    const waitsMs = results.flatMap((result) => result.waitsMs)
    const perSecond = (1000 * waitsMs.length) / Math.max(...results.map(({ totalMs }) => totalMs))
    progress(`${system}: ${formats.perSecond(perSecond)} a second, ${milliseconds(median(waitsMs))} each`)
    return { count: waitsMs.length, perSecond, medianMs: median(waitsMs) }
  }
  const pairs: { entities: Sample; byHand: Sample }[] = []
  while (pairs.length <= rounds) pairs.push({ entities: await sample('entities'), byHand: await sample('by hand') })
  return pairs
}

const rowOf = ({ title, figure }: Scenario, pairs: readonly { entities: Sample; byHand: Sample }[]): string[] => [
  title,
  formats[figure](median(pairs.map(({ entities }) => entities[figure]))),
  formats[figure](median(pairs.map(({ byHand }) => byHand[figure]))),
  ratio(median(pairs.map(({ entities, byHand }) => entities[figure] / byHand[figure]))),
]

const checkTotal = async (connectionString: string, committed: number): Promise<void> => {
  const pool = new pg.Pool({ connectionString })
  const { rows } = await pool.query<{ total: number }>(
    `SELECT sum((state->>'count')::int)::int AS total FROM grapevine.rows`,
  )
  await pool.end()
  const { total } = rows[0]!
  if (total !== committed) throw new Error(`the database has ${total} commands, but ${committed} were committed`)
}
