/**
 * The application of `entities` with a store. Beside the fault of its plan, a history may have faults of the database, a second cluster on
 * that database, and processes of an older release. None of them excuses a loss.
 */
import { createEntities } from 'grapevine-rx/entities'
import type { Store } from 'grapevine-rx/storage'
import { interval, map, NEVER, takeUntil, takeWhile } from 'rxjs'
import { DatabaseFaults } from '../database-faults.js'
import type { History, Process, Timed } from '../history.js'
import { isCpuFault } from '../plan.js'
import { recoveryWithinMs } from '../slow-core.js'
import type { Run, Workload } from '../workload.js'
import { type Auction, auctionIds } from './auctions.js'
import { type commands, type Backend, runEntities } from './entities.js'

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

    const writes: Timed<{ readonly id: string; readonly process: Process }>[] = []

    const create: Backend['create'] = (process, options) => {
      const connection = faults.database.storeFor(process.host, () => process.time)
      const store: Store = {
        ...connection,
        save: (type, rows, ...rest) => {
          for (const { id } of rows) writes.push({ id, process, atMs: history.nowMs })
          return connection.save(type, rows, ...rest)
        },
      }
      const isOld = hasOldRelease && history.processes.slice(0, plan.size).includes(process) && dice.chance(0.7)
      // The older release lacks a timer and the handlers.
      const release = isOld ? { timers: { close: options.timers!.close! }, onEvent: undefined } : {}
      const entities = createEntities<Auction, typeof commands>(process.gossip, 'stored-list', {
        ...options,
        ...release,
        store,
      })
      // A new timer reaches an idle entity when that is read.
      if (hasOldRelease && !isOld)
        for (const id of auctionIds) entities.state$(id).pipe(takeUntil(process.ended$)).subscribe()
      return entities
    }

    const run = runEntities(history, {
      create,
      mayWait: (process, calledMs) => mayWait(history, faults.kind, process, calledMs),
      mayGiveUp: (calledMs) => faults.kind === 'flaky' && hasPauseUsedUpRetries(history, calledMs),
      writersOf: (id, fromMs, untilMs) =>
        writes
          .filter((one) => one.id === id && fromMs <= one.atMs && one.atMs <= untilMs)
          .map(({ process }) => process),
      wasRolledBack: (bids) => faults.rolledBack.some(({ state }) => state?.includes(`"bids":[${bids.join()}]`)),
    })
    if (hasOldRelease) history.count('histories with two releases')
    if (dice.chance(0.33)) startSecondCluster(history, run)
    return run
  },
}

/** A process needs no peer to confirm a command. So with a sound database, no partition excuses a timeout. */
const mayWait = (
  { fault, plan }: History,
  database: DatabaseFaults['kind'],
  process: Process,
  calledMs: number,
): boolean => {
  if (fault === undefined) return false
  if (database === 'failing') return true
  // If its own attempt has failed between them, a command can meet two owners that are gone, and is then given up.
  if (database === 'flaky' && (fault.kind === 'lost machine' || fault.kind === 'partition')) return true
  if (fault.kind === 'peak' && calledMs <= fault.fromMs + plan.fault.durationMs + recoveryWithinMs) return true
  if (calledMs > fault.untilMs) return false
  // On the slowest links, the detour around a cut uses up the 10 s for which a command is retried after a failure of the store.
  if (database === 'flaky' && plan.latencyMs > 80 && (fault.kind === 'cut' || fault.kind === 'one-way cut')) return true
  return isCpuFault(fault.kind)
    ? fault.untilMs > fault.fromMs
    : fault.kind === 'pause' && fault.victims.includes(process)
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
