import { connect } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { WebSocket } from 'ws'
import { forkNode } from '../../test/support/processes.js'
import { inChildProcess } from '../lib/child.js'
import { callerOf } from '../lib/commands.js'
import { kilobytes, markdown, median, milliseconds, progress, type Run, seconds } from '../lib/report.js'
import { flagKeys, type PagesNode, type Scene, startNode } from './node.js'
import type { Commands, System } from './server.js'

interface Plan {
  readonly system: System
  readonly checkout: string
  readonly scene: Scene
  readonly pageCount: number
  readonly durationMs: number
}

type Result = Awaited<ReturnType<typeof measure>>

const pageCounts: Record<Scene, number> = { leases: 300, room: 400, flags: 3000 }
const feeds: readonly System[] = ['feed', 'feed with io-ts']
const broadcasts: readonly System[] = ['floor', 'Socket.IO']
const tickMs = 50
const settleMs = 2000
const call = callerOf<Commands>()

/** Measures a server that streams its peer's writes to many browser clients. */
export const run: Run = async ({ quick, runs, baseline }) => {
  const variants = [
    ...feeds.map((system) => ({ title: system, system, checkout: '.' })),
    ...(baseline === undefined
      ? broadcasts.map((system) => ({ title: system, system, checkout: '.' }))
      : feeds.map((system) => ({ title: `${system}, baseline`, system, checkout: baseline }))),
  ]
  const rows: string[][] = []
  for (const scene of Object.keys(pageCounts) as Scene[]) {
    const load = quick ? { pageCount: 20, durationMs: 1500 } : { pageCount: pageCounts[scene], durationMs: 5000 }
    const results = new Map(variants.map((variant) => [variant, [] as Result[]]))
    for (let turn = 0; turn < runs; turn++) {
      for (const [variant, ofVariant] of results) {
        progress(`${scene}, ${variant.title}`)
        ofVariant.push(await inChildProcess(import.meta.url, measure, { ...variant, ...load, scene }))
      }
    }
    for (const [{ title, system }, ofVariant] of results)
      rows.push([`${scene}, ${load.pageCount}`, title, ...cellsOf(system, ofVariant)])
  }
  return markdown(
    ['scenario, clients', '', 'CPU per second', 'longest stall', 'heap per client', 'age', 'time to open'],
    rows,
  )
}

const cellsOf = (system: System, results: readonly Result[]): string[] => {
  const medianOf = (figure: keyof Result): number => median(results.map((result) => result[figure]))
  return [
    milliseconds(medianOf('cpuMsPerSecond')),
    milliseconds(medianOf('stallMs')),
    kilobytes(medianOf('heapBytesPerPage')),
    milliseconds(medianOf('ageMs')),
    feeds.includes(system) ? seconds(medianOf('openingMs')) : '',
  ]
}

/**
 * Runs one measurement, with this process acting as both the server's peer and its clients. The clients all connect
 * within a second, as they would after a deploy.
 */
export const measure = async ({ system, checkout, scene, pageCount, durationMs }: Plan) => {
  const peer = await startNode({ checkout, hasSchemas: false, seeds: [] })
  const seeds = [`127.0.0.1:${peer.gossip.address.port}`]
  keepWriting(peer, scene)
  const server = forkNode(new URL('server.js', import.meta.url))
  const listening = call(server, 'listen', system, scene, { checkout, hasSchemas: system === 'feed with io-ts', seeds })
  const [port] = await Promise.all([listening, delay(settleMs)])
  const emptyHeapBytes = await call(server, 'liveHeapBytes')

  let agesMs: number[] = []
  const noteAges = (data: Buffer): void => {
    for (const [, writtenMs] of String(data).matchAll(/T(\d{13})/g)) agesMs.push(Date.now() - Number(writtenMs))
  }
  const openPage = async (index: number): Promise<void> => {
    await delay((1000 * index) / pageCount)
    await (system === 'Socket.IO' ? openSocket : openEvents)(port, index % 20 === 0 ? noteAges : undefined)
  }
  const startMs = performance.now()
  await Promise.all(Array.from({ length: pageCount }, (_, index) => openPage(index)))
  const openingMs = performance.now() - startMs
  await delay(settleMs)

  const before = await call(server, 'takeUsage')
  agesMs = []
  await delay(durationMs)
  const after = await call(server, 'takeUsage')
  const ageMs = agesMs.sort((a, b) => a - b)[Math.floor(agesMs.length * 0.99)]
  if (ageMs === undefined) throw new Error(`the pages of "${system}" got no update`)
  return {
    cpuMsPerSecond: (1000 * (after.cpuMs - before.cpuMs)) / (after.atMs - before.atMs),
    stallMs: after.stallMs,
    heapBytesPerPage: ((await call(server, 'liveHeapBytes')) - emptyHeapBytes) / pageCount,
    ageMs,
    openingMs,
  }
}

/**
 * Generates the scene's load. Every second, the peer renews 100 of its 200 leases, changes 20 presence entries or
 * changes one flag.
 */
const keepWriting = ({ gossip, presence, flags }: PagesNode, scene: Scene): void => {
  const user = { name: 'typist', typing: false, isHidden: false }
  const typists = Array.from({ length: scene === 'room' ? 21 : 0 }, (_, i) =>
    presence.track('hall', `typist-${i}`, user),
  )
  let tick = 0
  setInterval(() => {
    tick += 1
    const stamp = `T${Date.now()}`
    if (scene === 'room') typists[tick % typists.length]!.update({ ...user, name: stamp, typing: tick % 2 === 0 })
    if (scene === 'flags' && tick % 20 === 0) flags.set(flagKeys[(tick / 20) % flagKeys.length]!, stamp)
    if (scene === 'leases') {
      for (let i = 0; i < 5; i++)
        gossip.set(`lease:job-${(tick * 5 + i) % 200}`, { worker: 'peer', progress: stamp }, { ttlMs: 10_000 })
    }
  }, tickMs)
}

/**
 * Opens a feed, and resolves once its snapshot has arrived. We use a bare socket, because real clients would need more
 * CPU than the server.
 */
const openEvents = (port: number, onData?: (data: Buffer) => void) =>
  new Promise<void>((resolve, reject) => {
    const socket = connect(port, '127.0.0.1').on('error', reject)
    socket.write('GET / HTTP/1.1\r\nHost: server\r\n\r\n')
    const awaitEvent = (data: Buffer): void => {
      if (!/^data: (?!.*"hasMore")/m.test(String(data))) return
      socket.off('data', awaitEvent)
      resolve()
    }
    socket.on('data', awaitEvent).on('data', (data: Buffer) => onData?.(data))
  })

const packets = { open: '0', ping: '2', pong: '3', connect: '40' }

/** Opens a WebSocket, and resolves once it has joined Socket.IO's main namespace. */
const openSocket = (port: number, onData?: (data: Buffer) => void) =>
  new Promise<void>((resolve, reject) => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}/socket.io/?EIO=4&transport=websocket`).on('error', reject)
    socket.on('message', (data: Buffer) => {
      const type = data.toString('latin1', 0, 2)
      if (type.startsWith(packets.open)) socket.send(packets.connect)
      else if (type === packets.ping) socket.send(packets.pong)
      else if (type === packets.connect) resolve()
      else onData?.(data)
    })
  })
