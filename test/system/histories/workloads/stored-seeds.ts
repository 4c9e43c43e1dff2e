/**
 * Tests `storeSeeds` with database faults. After the deploy, all processes either leave, or are killed and enter a
 * restart loop. The process that bootstraps the new cluster then has its port blocked, and more processes start. They
 * must all end up in one cluster.
 */
import { storeSeeds } from 'grapevine-rx/storage'
import { firstValueFrom } from 'rxjs'
import { DatabaseFaults } from '../database-faults.js'
import type { History } from '../history.js'
import type { Platform } from '../platform.js'
import { seconds } from '../report.js'
import type { Workload } from '../workload.js'
import { values } from './values.js'

/**
 * How much database faults may delay a start. A leaving process may fail to remove its entry, and an outage lasts up to
 * 40 s.
 */
const allowancesMs = { sound: 0, flaky: 24_000, failing: 72_000 }

export const storedSeeds: Workload = {
  ...values,
  name: 'stored-seeds',
  begin: (history) => {
    const { database, kind } = new DatabaseFaults(history)
    return {
      ...values.begin(history),
      seedsOf: (host, time) => storeSeeds(database.storeFor(host, time)),
      afterDeploy: (platform) => replaceAll(history, platform, allowancesMs[kind]),
    }
  },
}

const replaceAll = async (history: History, platform: Platform, allowanceMs: number): Promise<void> => {
  const { cluster, dice, fault } = history
  const start = (): Promise<void> => platform.untilUp(platform.start())
  const expectWithin = async (limitMs: number, rule: string, work: Promise<unknown>): Promise<void> => {
    const deadlineMs = history.nowMs + limitMs + allowanceMs
    await work
    if (history.nowMs > deadlineMs) history.violate(rule, `not by ${seconds(deadlineMs)}`)
  }

  if (fault === undefined || dice.chance(0.5)) {
    await leaveAll(history, platform)
    await expectWithin(1000, 'after an orderly stop, the next start waits for nobody', start())
  } else {
    history.note('FAULT: all processes are killed')
    for (const process of history.running) platform.kill(process)
    const loop = platform.restartUntil(({ readyMs }) => readyMs < Infinity)
    await expectWithin(24_000, 'dead seeds expire during a restart loop', loop)
  }
  if (fault === undefined) return

  const founder = history.running[0]!
  history.note(`FAULT: the port of ${founder.id} closes for good`)
  history.count('starts beside a closed port')
  cluster.network.blockInbound(founder.host, dice.one(['drop', 'reject'] as const))
  const starts = Promise.all(Array.from({ length: dice.between(1, 3) }, start))
  await expectWithin(20_000, 'processes meet if either can dial the other', starts)
}

const leaveAll = async (history: History, platform: Platform): Promise<void> => {
  // Wait for any crashed process's entry to expire first.
  if (history.processes.some(({ wasKilled }) => wasKilled)) await history.sleep(35_000)
  const spreadMs = history.dice.one([0, 300, 3000])
  history.count('orderly stops of all processes')
  await Promise.all(
    history.running.map(async (process) => {
      await history.sleep(history.dice.between(0, spreadMs))
      platform.terminate(process)
      await firstValueFrom(process.ended$)
    }),
  )
}
