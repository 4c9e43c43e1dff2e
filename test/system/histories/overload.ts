import { defer, filter, map, type Observable, repeat, type Subscription, takeWhile, timer } from 'rxjs'
import type { History, Process } from './history.js'
import type { Platform } from './platform.js'
import { seconds } from './report.js'
import { recordWaits } from './slow-core.js'

/** The deadline for the cluster to recover after the overload ends. */
export const healthyAfterMs = 25_000

/** How long the cluster must stay healthy before the overload and after recovering. */
const beforeMs = 10_000
const afterMs = 20_000

/**
 * How many event loop turns a new process may take to become ready, per peer. With features enabled, it accepts two
 * connections from each peer and then contacts every replica of a map.
 */
const readyWithinTurnsForEachPeer = 6

const renewEveryMs = 2000
const leaseMs = 8000

/** The CPU time for each message and timer. It's small, so nearly all the load comes from the applications. */
const inputCostMs = 0.01

/**
 * Runs the overload scenario on a larger cluster, whose applications keep every event loop turn busy. All connections
 * are then reset, and turns take much longer for a while. Since the cluster was healthy under the steady load, it must
 * recover while that load continues.
 */
export const runOverload = async (history: History, platform: Platform): Promise<void> => {
  const { plan, cluster, dice } = history
  const start = (): Process => watchHealth(history, holdLease(history, platform.start()))
  while (history.processes.length < plan.size) await platform.untilUp(start())
  await history.sleep(renewEveryMs)

  const usualMs = dice.between(450, 500)
  const turns = new BusyTurns(history)
  turns.take(usualMs)
  await history.sleep(beforeMs + plan.fault.delayMs)

  const { durationMs } = plan.fault
  const { nowMs, running } = history
  history.fault = { kind: 'overload', victims: running, fromMs: nowMs, untilMs: nowMs + durationMs }
  history.note('FAULT: all connections are reset')
  for (const { host } of running) cluster.resetConnections(host)
  turns.take(dice.between(2000, 3000))
  await history.sleep(durationMs)
  history.note('FAULT ends')
  turns.take(usualMs)
  await history.sleep(healthyAfterMs)

  checkMembers(history)
  const newcomer = start()
  await history.sleep(afterMs)
  checkMembers(history)
  const readyWithinMs = readyWithinTurnsForEachPeer * plan.size * usualMs
  await Promise.race([platform.untilUp(newcomer), history.sleep(readyWithinMs - afterMs)])
  if (newcomer.readyMs === Infinity) history.violate('a new process becomes ready', newcomer.id)
  history.count('overloads')
  turns.stop()
}

/**
 * Simulates application work that takes a fixed time per event loop turn. All processes share one core, so their turns
 * coincide.
 */
class BusyTurns {
  #turnMs = 0
  #working: Subscription | undefined

  constructor(private readonly history: History) {
    recordWaits(history)
  }

  take(turnMs: number): void {
    const { history } = this
    history.note(`each turn takes ${turnMs} ms`)
    this.#turnMs = turnMs
    this.#working ??= defer(() => this.#turn$())
      .pipe(repeat())
      .subscribe()
  }

  stop(): void {
    this.#working?.unsubscribe()
    this.history.cluster.core.costMs = 0
  }

  /** Queues one turn's work on the core, and completes when the core is free again. */
  #turn$(): Observable<unknown> {
    const { core, scheduler } = this.history.cluster
    core.costMs = this.#turnMs
    core.run(() => undefined)
    core.costMs = inputCostMs
    return timer(core.lateMs, scheduler)
  }
}

const holdLease = (history: History, process: Process): Process => {
  const { gossip, time } = process
  timer(history.dice.between(0, renewEveryMs), renewEveryMs, time)
    .pipe(
      map(() => history.quietMs),
      takeWhile((quietMs) => quietMs === Infinity),
    )
    .subscribe(() => gossip.set('lease', true, { ttlMs: leaseMs }))
  return process
}

/**
 * Reports failures and lease expiries that the overload doesn't excuse. They're all false alarms, because no process
 * exits and each keeps renewing its lease.
 */
const watchHealth = (history: History, process: Process): Process => {
  const { id, gossip } = process
  const expectOverload = (what: 'failures' | 'expiries', peer: string): void => {
    const { fault, nowMs } = history
    if (fault !== undefined && nowMs <= fault.untilMs + healthyAfterMs)
      history.count(`false ${what} during an overload`)
    else history.violate(`a healthy cluster has no false ${what}`, `${id} about ${peer} at ${seconds(nowMs)}`)
  }
  gossip.failures$.subscribe(({ peer }) => expectOverload('failures', peer))
  gossip.updates$
    .pipe(filter(({ kind, key }) => kind === 'expired' && key === 'lease' && history.quietMs === Infinity))
    .subscribe(({ peer }) => expectOverload('expiries', peer))
  return process
}

/**
 * Checks that every node sees all running nodes and their leases. Watching events isn't enough, because a node that has
 * permanently lost a peer or lease emits nothing more about it.
 */
const checkMembers = (history: History): void => {
  for (const { id, gossip } of history.running) {
    const lacking = history.running.filter(
      ({ name }) => gossip.members.get(name)?.status !== 'alive' || gossip.value(name, 'lease') !== true,
    )
    if (lacking.length > 0)
      history.violate(
        'all nodes see the running nodes and their leases',
        `${id} lacks ${lacking.map((other) => other.id).join(', ')} at ${seconds(history.nowMs)}`,
      )
  }
}
