import { Agent, get } from 'node:http'
import { join } from 'node:path'
import { forkNode } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { startBroker } from '../messages/brokers.js'
import type { Commands } from './node.js'

export interface Plan {
  /** The path to a built checkout. */
  readonly checkout: string
  readonly entries: number
  /** An empty scratch folder. */
  readonly folder: string
}

const callIn = callerOf<Commands>()

/**
 * Starts a process, and returns a function for calling its commands. `modules` are preloaded, so that loading them
 * isn't measured.
 */
const startProcess = async ({ checkout, entries }: Plan, ...modules: string[]) => {
  const file = new URL('node.js', import.meta.url)
  const child = forkNode(file, [checkout, String(entries)], { nodeOptions: [...process.execArgv, '--expose-gc'] })
  const call = <K extends keyof Commands>(name: K, ...parameters: Parameters<Commands[K]>) =>
    callIn(child, name, ...parameters)
  await call('load', ...modules)
  return Object.assign(call, { signal: (name: NodeJS.Signals) => child.kill(name) })
}
type Process = Awaited<ReturnType<typeof startProcess>>

const startWatched = async (plan: Plan, ...modules: string[]): Promise<Process> => {
  const node = await startProcess(plan, ...modules)
  await node('watchStalls')
  return node
}

const stallOf = async (node: Process, ...steps: (() => unknown)[]): Promise<number> => {
  await node('takeStallMs')
  for (const step of steps) await step()
  return node('takeStallMs')
}

/** Measures a process's CPU time, longest stall and heap per entry as it copies the entries. */
const costOf = async (node: Process, { entries }: Plan, copy: () => Promise<unknown>) => {
  const beforeBytes = await node('heapBytes')
  await node('takeStallMs')
  const beforeMs = await node('cpuMs')
  await copy()
  const cpuMs = (await node('cpuMs')) - beforeMs
  const stallMs = await node('takeStallMs')
  return { cpuMs, stallMs, bytes: ((await node('heapBytes')) - beforeBytes) / entries }
}

/**
 * Measures a reader that watches a room holding half the entries, as it joins and as the writer hangs, is declared
 * failed and recovers.
 */
const presence = async (plan: Plan) => {
  const writer = await startProcess(plan)
  const reader = await startWatched(plan, 'grapevine-rx/presence')
  const seeds = [await writer('start', { uses: ['presence'] })]
  await writer('fillPresence')
  const joining = await costOf(reader, plan, async () => {
    await reader('start', { seeds, uses: ['presence'] })
    await reader('holds', 'presence', plan.entries)
  })
  const stallAfter = (signal: NodeJS.Signals, entries: number): Promise<number> =>
    stallOf(
      reader,
      () => writer.signal(signal),
      () => reader('holds', 'presence', entries),
      () => reader('calm'),
    )
  return {
    joinCpuMs: joining.cpuMs,
    joinStallMs: joining.stallMs,
    entryBytes: joining.bytes,
    failureStallMs: await stallAfter('SIGSTOP', 0),
    recoveryStallMs: await stallAfter('SIGCONT', plan.entries),
    roomFeedStallMs: await stallOf(reader, () => reader('sendFeed')),
  }
}

const redis = async (plan: Plan) => {
  const { port } = await startBroker('redis-server')
  const writer = await startProcess(plan)
  const reader = await startWatched(plan)
  await reader('loadRedis')
  await writer('fillRedis', port)
  const { cpuMs, stallMs, bytes } = await costOf(reader, plan, () => reader('mirrorRedis', port))
  return { redisCpuMs: cpuMs, redisStallMs: stallMs, redisBytes: bytes }
}

/**
 * Measures the stalls caused by a large map: saving one write to its file, sending its feed, copying it from peers and
 * loading the file.
 */
const map = async (plan: Plan) => {
  const file = join(plan.folder, 'map.json')
  const writer = await startProcess(plan)
  const reader = await startWatched(plan)
  const seeds = [await writer('start', { uses: ['map'] })]
  await reader('start', { seeds, uses: ['map'], file })
  await writer('fillMap')
  await reader('holds', 'map', plan.entries)
  await reader('saveMap')
  const saveStallMs = await stallOf(reader, () => reader('saveMap'))
  const mapFeedStallMs = await stallOf(reader, () => reader('sendFeed'))
  const copier = await startWatched(plan, 'grapevine-rx/shared-map')
  const copyStallMs = await stallOf(copier, () => copier('start', { name: 'copier', seeds, uses: ['map'] }))
  for (const node of [writer, reader, copier]) node.signal('SIGKILL')
  const next = await startWatched(plan, 'grapevine-rx/shared-map')
  const loadStallMs = await stallOf(next, () => next('start', { uses: ['map'], file }))
  return { saveStallMs, mapFeedStallMs, copyStallMs, loadStallMs }
}

/**
 * Measures the stalls when a process copies a peer's values in a resync, and when they all expire in the same
 * millisecond.
 */
const values = async (plan: Plan) => {
  const writer = await startProcess(plan)
  const reader = await startWatched(plan, 'grapevine-rx')
  const seeds = [await writer('start', { uses: [] })]
  await writer('fillValues', Date.now() + 4000 + plan.entries / 16)
  await writer('collectTombstone')
  const resyncStallMs = await stallOf(
    reader,
    () => reader('start', { seeds, uses: ['values'] }),
    () => reader('holds', 'values', plan.entries),
  )
  return { resyncStallMs, expiryStallMs: await stallOf(reader, () => reader('holds', 'values', 0)) }
}

/**
 * Measures the stalls when a process subscribes to a peer's key family, when the peer recovers from a hang, and when
 * it's killed.
 */
const family = async (plan: Plan) => {
  const writer = await startProcess(plan)
  const reader = await startWatched(plan)
  const seeds = [await writer('start', { uses: [] })]
  await writer('fillValues')
  await reader('start', { seeds, uses: ['values'] })
  await reader('holds', 'values', plan.entries)
  const familyStallMs = await stallOf(
    reader,
    () => reader('watchFamily'),
    () => reader('holds', 'family', plan.entries),
  )
  const stallAfter = (signal: NodeJS.Signals, entries: number): Promise<number> =>
    stallOf(
      reader,
      () => writer.signal(signal),
      () => reader('holds', 'family', entries),
    )
  await stallAfter('SIGSTOP', 0)
  const familyRecoveryStallMs = await stallAfter('SIGCONT', plan.entries)
  return { familyStallMs, familyRecoveryStallMs, familyFailureStallMs: await stallAfter('SIGKILL', 0) }
}

/**
 * Sends a request every 5 ms without waiting for responses. Returns a function that stops sending and resolves to the
 * sorted response times.
 */
const requestFrom = (port: number): (() => Promise<number[]>) => {
  const agent = new Agent({ keepAlive: true })
  const request = (): Promise<number> =>
    new Promise((resolve, reject) => {
      const startMs = performance.now()
      get({ host: '127.0.0.1', port, agent }, (response) => {
        response.resume().on('end', () => resolve(performance.now() - startMs))
      }).on('error', reject)
    })
  const times: Promise<number>[] = []
  const timer = setInterval(() => void times.push(request()), 5)
  return async () => {
    clearInterval(timer)
    return (await Promise.all(times).finally(() => agent.destroy())).sort((a, b) => a - b)
  }
}

/**
 * Measures an HTTP server's response times while it joins, saves a map, sends a feed, and sees its peer fail and
 * recover. For comparison, a server without the library handles the same load.
 */
const http = async (plan: Plan) => {
  const setup = { uses: ['presence', 'map'], detectsQuickly: true } as const
  const writer = await startProcess(plan)
  const bare = await startProcess(plan)
  const server = await startProcess(plan, 'grapevine-rx/presence', 'grapevine-rx/shared-map')
  const seeds = [await writer('start', setup)]
  for (const command of ['fillPresence', 'fillMap', 'collectTombstone'] as const) await writer(command)
  const ends = [await server('serveHttp'), await bare('serveHttp')].map(requestFrom)
  await server('start', { ...setup, seeds, file: join(plan.folder, 'http.json') })
  await server('holds', 'presence', plan.entries)
  await server('saveMap')
  await server('sendFeed')
  writer.signal('SIGSTOP')
  await server('holds', 'presence', 0)
  writer.signal('SIGCONT')
  await server('holds', 'presence', plan.entries)
  const [ours = [], theirs = []] = await Promise.all(ends.map((end) => end()))
  const p99Of = (timesMs: readonly number[]): number => timesMs[Math.floor(0.99 * timesMs.length)]!
  return { p99Ms: p99Of(ours), longestMs: ours.at(-1)!, bareP99Ms: p99Of(theirs), bareLongestMs: theirs.at(-1)! }
}

const schedules = async (plan: Plan) => ({
  equalBytes: await (await startProcess(plan))('scheduleBytes', 1),
  differentBytes: await (await startProcess(plan))('scheduleBytes', 1000),
})

const owner = async (plan: Plan) => (await startProcess(plan))('ownerUs')

export const scenarios = { presence, redis, map, values, family, http, schedules, owner }
