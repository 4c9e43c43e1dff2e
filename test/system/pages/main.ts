// Entry point for `npm run test:pages`. It runs the controller from the browsers guide, and has it serve one room
// through reconnects, a deploy and an overload.
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Command } from 'commander'
import { createGossip } from 'grapevine-rx'
import { createPresence } from 'grapevine-rx/presence'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { filter, firstValueFrom } from 'rxjs'
import { megabytes, seconds } from '../../../bench/lib/report.js'
import { integerIn } from '../../../src/tools/cli/command.js'
import { buildNestProgram } from '../../docs/nest-program.js'
import { blockWith, root } from '../../docs/support.js'
import { forkNode } from '../../support/processes.js'
import { alarmsOf } from './alarms.js'
import { maxSilenceMs, Page } from './page.js'
import type { ServerReport } from './server.js'

const options = new Command('npm run test:pages --')
  .description(
    'Load-tests one room with reconnects, a deploy, and a surge to three times as many users. Needs an idle machine.',
  )
  .option('--users <n>', 'the number of users in the room', integerIn(1, 3000), 1000)
  .option('--seconds <n>', 'how long clients keep reconnecting before the deploy', integerIn(1, 3600), 280)
  .parse()
  .opts<{ users: number; seconds: number }>()

const maxAgeMs = 2000
const maxHeapBytes = 500e6

const program = join(root, 'node_modules/.cache/pages-server.mjs')
const controller = blockWith('docs/guides/browsers.md', 'class FeedController').replace(
  './auth.guard.js',
  './server.js',
)
const source = `import { serve } from './server.js'\n${controller}\nawait serve(FeedController)`
buildNestProgram(source, import.meta.dirname, program)

// This process is the servers' peer. It writes the current time to the flag, so we can tell how stale a client's data
// is.
const gossip = createGossip({ cluster: 'pages' })
const presence = createPresence(gossip, { graceMs: 10_000 })
const flags = createSharedMap(gossip, 'flags')
const alarms = alarmsOf(gossip)
await gossip.start()
await flags.ready()
setInterval(() => flags.set('beta', Date.now()), 200)
let offlineCount = 0
presence.changes$('hall').subscribe((change) => {
  if (change.kind === 'left' && change.isLast) offlineCount += 1
})

const startServer = async () => {
  const child = forkNode(program, [`127.0.0.1:${gossip.address.port}`], {
    nodeOptions: ['--require', join(root, 'test/support/patch-nssocket.cjs'), '--expose-gc'],
  })
  return { child, url: await child.nextMessage<string>() }
}
let server = await startServer()

const pages: Page[] = []
const openPages = (count: number): void => {
  while (pages.length < count) pages.push(new Page(`user-${pages.length}`, pages.length % 250 === 0, () => server.url))
}
const ageMsOf = ({ state }: Page): number => Date.now() - Number(state.maps.get('flags')?.get('beta') ?? Date.now())
const showsRoom = (page: Page): boolean => page.state.presence.get('hall')?.size === pages.length
const areAllServed = (): boolean => pages.every(({ servedBy }) => servedBy === server.url)
const areAllCurrent = (): boolean =>
  areAllServed() && pages.every((page) => !page.parses || (showsRoom(page) && ageMsOf(page) < maxAgeMs))
const after =
  (durationS: number) =>
  (elapsedMs: number): boolean =>
    elapsedMs >= durationS * 1000
const connectionCount = (): number => pages.reduce((count, page) => count + page.connectionCount, 0)

const check = (holds: boolean, problem: string): void => {
  if (holds) return
  console.error(`  FAILED: ${problem}`)
  process.exitCode = 1
}

/** Monitors the clients until the phase is over, and checks the invariants that must hold under any load. */
const runPhase = async (title: string, isOver: (elapsedMs: number) => boolean) => {
  console.log(title)
  const startMs = performance.now()
  const elapsedMs = (): number => performance.now() - startMs
  const connectionsBefore = connectionCount()
  const worst = { ageMs: 0, silenceMs: 0 }
  offlineCount = 0
  while (!isOver(elapsedMs())) {
    if (elapsedMs() > (options.seconds + 180) * 1000) throw new Error(`the phase "${title}" does not end`)
    await delay(200)
    for (const page of pages) {
      worst.ageMs = Math.max(worst.ageMs, ageMsOf(page))
      worst.silenceMs = Math.max(worst.silenceMs, performance.now() - page.lastDataMs)
    }
  }
  const took = seconds(elapsedMs())
  const report = await server.child.request<ServerReport>('report')
  console.log(
    `  ${took}, ${connectionCount() - connectionsBefore} connections, ${offlineCount} users went offline, ` +
      `oldest data ${seconds(worst.ageMs)}, longest silence ${seconds(worst.silenceMs)}, heap ${megabytes(report.heapBytes)}`,
  )
  for (const alarm of [...alarms, ...report.alarms]) check(false, alarm)
  check(report.heapBytes < maxHeapBytes, 'the heap is too large')
  check(worst.silenceMs < maxSilenceMs, 'a page has missed its keep-alives')
  return worst
}

const stop = async ({ child }: typeof server): Promise<void> => {
  const startMs = performance.now()
  const { exitCode } = await child.end('SIGTERM')
  console.log(`  the server has ended after ${seconds(performance.now() - startMs)}`)
  check(exitCode === 0, `its exit code is ${String(exitCode)}`)
}

openPages(options.users)
await runPhase(`${pages.length} pages open`, areAllCurrent)
const { ageMs } = await runPhase('They reconnect regularly', after(options.seconds))
check(ageMs < maxAgeMs, 'updates are late')
check(offlineCount === 0, 'users went offline')

const oldServer = server
server = await startServer()
await Promise.all([runPhase('A deploy replaces their server', areAllCurrent), stop(oldServer)])
check(offlineCount === 0, 'users went offline')

openPages(3 * options.users)
await runPhase(`The room grows to ${pages.length}`, areAllServed)
await runPhase('The overload lasts', after(60))
for (const page of pages.splice(options.users)) page.close()
await runPhase('The overload ends', areAllCurrent)

openPages(3 * options.users)
await runPhase('The overload returns, and the server drains', areAllServed)
await stop(server)
await firstValueFrom(
  gossip.peers$.pipe(filter((peers) => [...peers.values()].every(({ status }) => status !== 'alive'))),
)
for (const alarm of alarms) check(false, alarm)
process.exit()
