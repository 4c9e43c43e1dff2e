import type { Profiler, Runtime } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { scenesAt, turns } from './scenes.js'

/** The self time of a file, as a share of an exchange. */
export interface FileShare {
  readonly file: string
  readonly share: number
}

/** The profile for one cluster size. */
export interface CoreProfile {
  readonly peers: number
  readonly shares: readonly FileShare[]
}

const warmUps = 60
const repeats = 100
const samplingIntervalUs = 100

/**
 * Profiles exchanges by source file. Sampling is accurate here because the process never sleeps. Garbage collection is
 * excluded because the setup produces most of the garbage.
 */
export const coreProfiles = async (sizes: readonly number[]): Promise<CoreProfile[]> => {
  const session = new Session()
  session.connect()
  await session.post('Profiler.enable')
  await session.post('Profiler.setSamplingInterval', { interval: samplingIntervalUs })
  const profiles: CoreProfile[] = []
  for (const peers of sizes) profiles.push({ peers, shares: await profile(session, peers) })
  session.disconnect()
  return profiles
}

const profile = async (session: Session, peers: number): Promise<FileShare[]> => {
  for (let i = 0; i < warmUps; i++) exchanges(peers)()
  const times = new Map<string, number>()
  for (let i = 0; i < repeats; i++) {
    const run = exchanges(peers)
    await session.post('Profiler.start')
    run()
    addUp((await session.post('Profiler.stop')).profile, times)
  }
  const all = [...times.values()].reduce((sum, time) => sum + time, 0)
  return [...times].map(([file, time]) => ({ file, share: time / all }))
}

const exchanges = (peers: number): (() => void) => {
  const scenes = scenesAt(peers)
  return () => {
    for (let turn = 0; turn < turns; turn++) for (const { run } of scenes) run(turn)
  }
}

/** Frames that are not part of an exchange, including those of the profiler. */
const elsewhere = new Set(['(garbage collector)', '(program)', '(root)', '(idle)', 'post', 'dispatch'])

const addUp = ({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile, times: Map<string, number>): void => {
  const files = new Map(nodes.map(({ id, callFrame }) => [id, fileOf(callFrame)]))
  for (const [i, id] of samples.entries()) {
    const file = files.get(id)
    if (file !== undefined) times.set(file, (times.get(file) ?? 0) + (timeDeltas[i] ?? 0))
  }
}

/** The label of a frame: its path in this project, the name of its package, or `Node`. */
const fileOf = ({ url, functionName }: Runtime.CallFrame): string | undefined => {
  if (elsewhere.has(functionName) || url === 'node:inspector' || url.includes('/bench/core/')) return undefined
  const [, own] = /\/(src\/.*)\.js$/.exec(url) ?? []
  if (own !== undefined) return `${own}.ts`
  const [, used] = /\/node_modules\/(?!\.cache)([^/]+)\//.exec(url) ?? []
  return used ?? 'Node'
}
