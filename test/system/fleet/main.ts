// Entry point for `npm run test:fleet`, which injects faults into examples/fleet at random times. Gateway faults and
// worker faults can overlap.
import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { Command } from 'commander'
import { startBrowser } from '../../support/browser.js'
import { positive } from '../../support/flags.js'
import { reservePorts } from '../../support/ports.js'
import { killProcesses } from '../../support/processes.js'
import { buildPrograms, Fleet } from './fleet.js'
import { reportMs } from './ledger.js'

// Child processes are killed in an `exit` listener, which wouldn't run if we left signals to their default handlers.
process.on('SIGINT', () => process.exit(130))
process.on('SIGTERM', () => process.exit(143))

const { minutes } = new Command('npm run test:fleet --')
  .description('Checks that the gateways and a browser client report every killed job as lost, but no healthy jobs.')
  .option('--minutes <number>', 'how long to inject faults', positive, 10)
  .parse()
  .opts<{ minutes: number }>()

/**
 * The job duration for the one worker that is never replaced. It's long because some bugs only appear after many lease
 * renewals.
 */
const longJobMs = 120_000
const drawJobMs = (): number => randomInt(4000, 9000)

buildPrograms()
const port = await reservePorts()
const fleet = new Fleet(`${port}-${port + 2}`)
const { ledger, gateways } = fleet
const browser = await startBrowser()
await Promise.all([fleet.startGateway(), fleet.startGateway()])
await fleet.openPage(browser)
const stayingWorker = await fleet.startWorker(longJobMs)
const workers = [await fleet.startWorker(drawJobMs()), await fleet.startWorker(drawJobMs())]

const gatewayFaults = {
  'one gateway blocks': () => fleet.block([...gateways][randomInt(gateways.size)]!, randomInt(2000, 8000)),
  'the gateways are deployed': async () => {
    for (const old of [...gateways]) {
      await fleet.startGateway()
      await fleet.stopGateway(old)
    }
  },
  'all gateways block': () => Promise.all([...gateways].map((gateway) => fleet.block(gateway, randomInt(2000, 8000)))),
}

const workerFaults = {
  'a worker is killed': async () => {
    fleet.kill(workers.shift()!)
    workers.push(await fleet.startWorker(drawJobMs()))
  },
  'a worker is deployed': async () => {
    workers.push(await fleet.startWorker(drawJobMs()))
    await fleet.stopWorker(workers.shift()!)
  },
}

const endMs = Date.now() + minutes * 60_000
const counts = new Map<string, number>()

const causeInTurn = async (faults: Record<string, () => Promise<unknown>>): Promise<void> => {
  const entries = Object.entries(faults)
  for (let turn = 0; Date.now() < endMs; turn++) {
    const [title, cause] = entries[turn % entries.length]!
    await delay(randomInt(1000, 15_000))
    console.log(`${new Date().toISOString()} ${title}`)
    counts.set(title, (counts.get(title) ?? 0) + 1)
    await cause()
  }
}

await Promise.all([causeInTurn(gatewayFaults), causeInTurn(workerFaults)])
await delay(reportMs)
const lastKillMs = Date.now()
fleet.kill(stayingWorker)
await delay(reportMs)

// The ledger wouldn't catch a reader that has stopped seeing leases altogether, so check that every reader noticed the
// last kill.
const losses = ledger.reportsOf('lost')
const silentReaders = ['page', ...[...gateways].map(({ name }) => name)].filter(
  (name) => !losses.some(({ reader, atMs }) => reader === name && atMs > lastKillMs),
)
const problems = [...ledger.problems, ...silentReaders.map((name) => `${name} has not noticed the last kill`)]
counts.set('runs of jobs', ledger.runs.length)
counts.set('killed runs', ledger.unfinished.filter(({ worker }) => ledger.killedMs.has(worker)).length)
counts.set('losses that gateways reported', losses.filter(({ reader }) => reader !== 'page').length)
counts.set('losses that the page reported', losses.filter(({ reader }) => reader === 'page').length)
counts.set('problems', problems.length)
await browser.close()
await killProcesses()

console.table(Object.fromEntries(counts))
console.log(problems.length === 0 ? 'The drill has passed.' : `The drill has failed:\n${problems.join('\n')}`)
if (problems.length > 0) process.exitCode = 1
