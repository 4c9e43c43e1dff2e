import * as t from 'io-ts'
import { merge } from 'rxjs'
import { checkOptions, numberIn, anObject } from '../../../lib/arguments.js'
import { ConfigError } from '../../../lib/errors.js'
import { checkKeysOrFamilies, matchesKey } from '../../../lib/key-family.js'
import type { NodeFor, NodeOptions } from '../simulated-cluster-options.js'
import { SimulatedCluster } from '../simulated-cluster.js'
import { readRecording } from './recording.js'
import { ReplayedNode } from './replayed-node.js'

/**
 * Starts a real node whose peers are those of a recording, and moves the clock of the cluster to its date. As virtual time passes, the
 * peers do what they did, at the same times. They do not react to the node. A value ends only where the recording says so.
 * The node's own recorded values change, too, until the test writes their key.
 *
 * @param cluster A cluster without nodes. Its schema decodes the values.
 * @param recording The lines of `record`. A last line that a crash has cut off is left out.
 * @param setup Options of the node. By default it has the name, the roles and the zone of the node that recorded.
 * @throws `ConfigError` that names the line, if the recording is damaged or comes from a newer release.
 * @see docs/guides/incidents.md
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
  checkOptions('replay', setup, { options: anObject })
  if (cluster.names.length > 0)
    throw new ConfigError(
      'replay needs a new SimulatedCluster; for marbles, then pass that to withCluster({ cluster, columnMs })',
    )
  const steps = readRecording(recording)
  const [{ at, self }] = steps
  const { name = 'replayed', roles, zone } = self ?? {}
  cluster.advanceBy(Math.max(0, at - cluster.now()))
  return cluster.start('replayed', {
    options: { name, roles, zone, ...setup.options },
    clockOffsetMs: at - cluster.now(), // virtual time cannot go back to an earlier date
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
 * Draws a recording as marble diagrams, with a row for each peer and for each key of a member.
 *
 * A value is `s` set, `d` deleted or `e` expired. A peer has `j` joined, `f` failed, `c` recovered, `l` left or `r` restarted, or is `x`
 * forgotten. A column shows its last event, in upper case if that hides one of another kind.
 *
 * @param options `columnMs` is the duration of a column, by default 1000. `keys` selects keys or families, by default all.
 * @throws `ConfigError` as `replay` does, and if a row would have over 10,000 columns.
 * @example console.log(marblesOf(readFileSync('incident.jsonl', 'utf8'), { columnMs: 500 }))
 */
export function marblesOf(
  recording: string,
  options: { readonly columnMs?: number | undefined; readonly keys?: readonly string[] | undefined } = {},
): string {
  checkOptions('marblesOf', options, { columnMs: numberIn(1), keys: t.array(t.string, 'a list of keys') })
  const { columnMs = 1000, keys = ['*'] } = options
  checkKeysOrFamilies('option "keys"', keys)
  const steps = readRecording(recording)
  const durationMs = steps.at(-1)?.ms ?? 0
  const length = Math.floor(durationMs / columnMs) + 1
  if (length > maxColumns) throw new ConfigError(`a row would have ${length} columns: choose longer columns`)

  const cluster = new SimulatedCluster()
  const gossip = replay(cluster, recording)
  const startMs = cluster.now()
  const emptyRow = (): string[] => Array<string>(length).fill('-')
  const peerNames = new Set(steps.flatMap(({ peers }) => peers.map(({ name }) => name)))
  const rows = new Map(Array.from(peerNames, (name) => [name, emptyRow()]))
  const draw = ({ peer, key, kind }: { peer: string; key?: string; kind: keyof typeof letters }, ms: number): void => {
    if (key !== undefined && !keys.some((name) => matchesKey(name, key))) return
    const label = key === undefined ? peer : `${peer} ${key}`
    const row = rows.get(label) ?? emptyRow()
    const column = Math.floor(ms / columnMs)
    const letter = letters[kind]
    row[column] = row[column] === '-' || row[column] === letter ? letter : letter.toUpperCase()
    rows.set(label, row)
  }
  for (const { ms, own = [] } of steps) for (const write of own) draw({ ...write, peer: gossip.name }, ms)
  void merge(gossip.updates$, gossip.membership$).forEach((event) => draw(event, cluster.now() - startMs))
  cluster.advanceBy(durationMs)
  void gossip.stop() // `updates$` then emits the slices of a large state that still wait

  const width = [...rows.keys()].reduce((max, label) => Math.max(max, label.length), 0)
  return [...rows]
    .map(([label, row]) => `${label.padEnd(width)}  ${row.join('')}`)
    .sort()
    .join('\n')
}
