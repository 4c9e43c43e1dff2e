/**
 * The application of `entities` under more faults. Beside the fault of its plan, a history may have faults of the database, a second cluster on
 * that database, and processes of an older release. None of them excuses a loss.
 */
import { createEntities } from 'grapevine-rx/entities'
import { interval, map, NEVER, takeUntil, takeWhile } from 'rxjs'
import { DatabaseFaults } from '../database-faults.js'
import type { History, Process } from '../history.js'
import type { Run, Workload } from '../workload.js'
import { type Auction, auctionIds } from './auctions.js'
import { type commands, type Environment, mayWait, runEntities } from './entities.js'

const actEveryMs = 500

/** After this half of `timeoutMs`, a command could time out during its next attempt. */
const lastRetryMs = 15_000

export const storedEntities: Workload = {
  name: 'stored-entities',
  actEveryMs,
  // The timeout of the last bid, and then the timers of its auction.
  settleMs: 50_000,
  begin: (history) => {
    const { dice, plan } = history
    const isCalm = plan.fault.kind === 'none'
    const faults = new DatabaseFaults(history)
    const hasOldRelease = !isCalm && dice.chance(0.5)

    const create: Environment['create'] = (process, options) => {
      const isOld = hasOldRelease && history.processes.slice(0, plan.size).includes(process) && dice.chance(0.7)
      // The older release lacks a timer and the handlers.
      const release = isOld ? { timers: { close: options.timers!.close! }, onEvent: undefined } : {}
      const entities = createEntities<Auction, typeof commands>(process.gossip, 'stored-list', {
        ...options,
        ...release,
      })
      // A new timer reaches an idle entity when that is read.
      if (hasOldRelease && !isOld)
        for (const id of auctionIds) entities.state$(id).pipe(takeUntil(process.ended$)).subscribe()
      return entities
    }

    const run = runEntities(history, {
      storeFor: (process) => faults.database.storeFor(process.host, () => process.time),
      create,
      mayWait: (process, calledMs) => mayWait(history, faults.kind, process, calledMs),
      mayGiveUp: (calledMs) => faults.kind === 'flaky' && hasPauseUsedUpRetries(history, calledMs),
      wasRolledBack: (bids) => faults.rolledBack.some(({ state }) => state?.includes(`"bids":[${bids.join()}]`)),
    })
    if (hasOldRelease) history.count('histories with two releases')
    if (dice.chance(0.33)) startSecondCluster(history, run)
    return run
  },
}

/** If a command waits this long for a paused peer between two failures of the store, it fails while its outcome is still known. */
const hasPauseUsedUpRetries = ({ fault, nowMs }: History, calledMs: number): boolean =>
  fault?.kind === 'pause' && calledMs <= fault.untilMs && nowMs - calledMs > lastRetryMs

/** A lone process that never meets the others. The deploy and the fault of the plan leave it alone. */
const startSecondCluster = (history: History, run: Run): void => {
  const { cluster } = history
  const host = 'elsewhere'
  const gossip = cluster.start(host, { seeds: [] })
  // Its handlers fail by design, which a node without a subscriber would print.
  gossip.diagnostics$.subscribe()
  const process: Process = {
    id: host,
    host,
    name: gossip.name,
    machine: undefined,
    gossip,
    time: cluster.time(host),
    ended$: NEVER,
    startMs: history.nowMs,
    readyMs: history.nowMs,
    leaveMs: Infinity,
    endMs: Infinity,
    wasKilled: false,
    diagnostics: [],
    membership: [],
  }
  gossip.diagnostics$.subscribe((diagnostic) => process.diagnostics.push({ ...diagnostic, atMs: history.nowMs }))
  const { act } = run.start(process)
  const ticks$ = interval(actEveryMs, process.time).pipe(
    map(() => history.nowMs),
    takeWhile((nowMs) => nowMs < history.quietMs),
  )
  ticks$.subscribe(act)
  history.count('histories with two clusters')
}
