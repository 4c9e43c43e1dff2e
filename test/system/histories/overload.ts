import { defer, filter, map, type Observable, repeat, type Subscription, takeWhile, timer } from 'rxjs'
import type { History, Process } from './history.js'
import type { Platform } from './platform.js'
import { seconds } from './report.js'
import { recordWaits } from './slow-core.js'

/** The cluster must be healthy again this long after the overload. */
export const healthyAfterMs = 25_000

/** How long the cluster must stay healthy before the overload, and after its recovery. */
const beforeMs = 10_000
const afterMs = 20_000

/** With features, a new process accepts two connections from each peer, and then talks to each replica of a map. */
const readyWithinTurnsForEachPeer = 6

const renewEveryMs = 2000
const leaseMs = 8000

/** The cost of each message and timer. The applications cause nearly all of the load. */
const inputCostMs = 0.01

/**
 * The applications of a larger cluster keep each turn of the event loop busy. Then all connections are reset, and the turns take much
 * longer for some time. The cluster was healthy under the steady load, so it must become healthy again while that load goes on.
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

/** Work of the applications that takes the same time in each turn. All processes share one core, and so have the same turns. */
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

  /** Occupies the core after the work that waits, and completes when the core is free again. */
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

/** No process ends, and each renews its lease. So only the overload excuses a failure or an expiry. */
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

/** A node that has lost a peer or its lease for good reports nothing further. */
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
