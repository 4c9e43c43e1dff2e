import * as t from 'io-ts'
import { merge } from 'rxjs'
import type { AllOptions } from '../../../gossip/node/options/options.js'
import { copyNodeOptions } from '../../../gossip/node/options/parse.js'
import { anObject, checkOptions, numberIn, withoutUndefined } from '../../../lib/arguments.js'
import { ConfigError } from '../../../lib/errors.js'
import { matchesKey, selectedNames } from '../../../lib/key-family.js'
import type { NodeFor, NodeOptions } from '../simulated-cluster-options.js'
import { SimulatedCluster } from '../simulated-cluster.js'
import { readRecording } from './recording.js'
import { ReplayedNode } from './replayed-node.js'

/**
 * Starts a real node that sees the peers from a recording, and advances the cluster's clock to the recording's start.
 * As virtual time passes, the peers repeat their recorded behavior with the original timing, without reacting to the
 * node. Values expire only when the recording says so. The node's own values are replayed too, until your test writes
 * the same key.
 *
 * @param cluster An empty cluster. Its schema is used to decode the values.
 * @param recording The output of `record`. A truncated last line is ignored.
 * @param setup Options for the node. Its name, roles and zone default to those of the recorded node.
 * @throws `ConfigError` with the line number if the recording is corrupt or comes from a newer release.
 * @see docs/guides/testing.md#record-and-replay-an-incident
 * @example
 * const cluster = new SimulatedCluster()
 * const gateway = replay(cluster, readFileSync('incident.jsonl', 'utf8'))
 * withCluster({ cluster, columnMs: 1000 }, ({ expectStream }) => {
 *   expectStream(gateway.failures$).toMatchObject('---f-', { f: { peer: 'worker' } })
 * })
 */
export function replay<S extends object>(
  cluster: SimulatedCluster<S>,
  recording: string,
  setup: Pick<NodeOptions<S>, 'options'> = {},
): NodeFor<S> {
  const { options = {} } = checkOptions('replay', setup, { options: anObject })
  if (cluster.names.length > 0)
    throw new ConfigError(
      'replay needs a new SimulatedCluster; in a marble test, call replay before withCluster({ cluster, columnMs })',
    )
  const steps = readRecording(recording)
  const [{ at, self }] = steps
  const { name = 'replayed', roles, zone } = self ?? {}
  cluster.advanceBy(Math.max(0, at - cluster.now()))
  const given = withoutUndefined(copyNodeOptions<Partial<AllOptions>>(options, {}))
  return cluster.start('replayed', {
    options: { name, zone, ...given } as typeof setup.options,
    settings: given.roles === undefined ? { roles } : {}, // recorded roles needn't be valid as an option
    clockOffsetMs: at - cluster.now(), // virtual time can't go backward, so offset the clock for older recordings
    createNode: (...parts) => new ReplayedNode(steps, ...parts),
  })
}

const letters = {
  set: 's',
  deleted: 'd',
  expired: 'e',
  joined: 'j',
  failed: 'f',
  recovered: 'c',
  left: 'l',
  restarted: 'r',
  forgotten: 'x',
}

const maxColumns = 10_000

/**
 * Draws a recording as marble diagrams, with one row per peer and one row for each of a member's keys.
 *
 * Key rows use `s` (set), `d` (deleted) and `e` (expired). Peer rows use `j` (joined), `f` (failed), `c` (recovered),
 * `l` (left), `r` (restarted) and `x` (forgotten). Each column shows its last event. The letter is uppercase if it
 * hides an event of a different kind.
 *
 * @param options `columnMs` is the duration of a column (default 1000). `keys` and `families` select the keys and
 * key families to draw (default all).
 * @throws `ConfigError` if the recording is corrupt or comes from a newer release, or if a row would exceed 10,000
 * columns.
 * @example console.log(marblesOf(readFileSync('incident.jsonl', 'utf8'), { columnMs: 500 }))
 */
export function marblesOf(
  recording: string,
  options: {
    readonly columnMs?: number | undefined
    readonly keys?: readonly string[] | undefined
    readonly families?: readonly string[] | undefined
  } = {},
): string {
  const rules = {
    columnMs: numberIn(1),
    keys: t.array(t.string, 'a list of keys'),
    families: t.array(t.string, 'a list of key families'),
  }
  const { columnMs = 1000, keys, families } = checkOptions('marblesOf', options, rules)
  const names = keys === undefined && families === undefined ? ['*'] : selectedNames(keys, families)
  const steps = readRecording(recording)
  const durationMs = steps.at(-1)?.ms ?? 0
  const length = Math.floor(durationMs / columnMs) + 1
  if (length > maxColumns)
    throw new ConfigError(`a row would have ${length} columns; increase columnMs (--column-ms in the CLI)`)

  const cluster = new SimulatedCluster()
  const gossip = replay(cluster, recording)
  const startMs = cluster.now()
  const emptyRow = (): string[] => Array<string>(length).fill('-')
  const peerNames = new Set(steps.flatMap(({ peers }) => peers.map(({ name }) => name)))
  const rows = new Map(Array.from(peerNames, (name) => [name, emptyRow()]))
  const draw = ({ peer, key, kind }: { peer: string; key?: string; kind: keyof typeof letters }, ms: number): void => {
    if (key !== undefined && !names.some((name) => matchesKey(name, key))) return
    const label = key === undefined ? peer : `${peer} ${key}`
    const row = rows.getOrInsertComputed(label, emptyRow)
    const column = Math.floor(ms / columnMs)
    const letter = letters[kind]
    row[column] = row[column] === '-' || row[column] === letter ? letter : letter.toUpperCase()
  }
  for (const { ms, own = [] } of steps) for (const write of own) draw({ ...write, peer: gossip.name }, ms)
  void merge(gossip.updates$, gossip.membership$).forEach((event) => draw(event, cluster.now() - startMs))
  cluster.advanceBy(durationMs)
  void gossip.stop() // flushes any initial values still queued in `updates$`

  const width = [...rows.keys()].reduce((max, label) => Math.max(max, label.length), 0)
  return [...rows]
    .map(([label, row]) => `${label.padEnd(width)}  ${row.join('')}`)
    .sort()
    .join('\n')
}
