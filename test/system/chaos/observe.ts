import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { within } from '../../support/polling.js'
import { progress, seconds } from '../../../bench/lib/report.js'
import { copyInStore, copyOn } from './copies.js'
import { type Count, type Fault, failedRequests, wrongDeliveries, wrongLikes, wrongRuns, wrongState } from './damage.js'
import type { DeployedExample } from './deployment.js'
import type { ChaosEvent } from './events.js'
import type { Users } from './users.js'

/** The damage that users saw during one event. */
export interface Outcome {
  readonly title: string
  readonly counts: readonly Count[]
  readonly slowestMs: number
}

/** How long the load runs before and after each event. */
export const marginMs = 2000
/** How long to wait for late messages, job runs and state updates after the load stops. */
export const settleMs = 20_000

export const damageOf = ({ counts }: Outcome): string[] => counts.flatMap(({ others }) => others)

/**
 * Runs one event under load and counts the damage, waiting up to `waitMs` for late messages, job runs and state
 * updates.
 */
export const observe = async (
  { title, run }: ChaosEvent,
  deployment: DeployedExample,
  users: Users,
  waitMs: number,
): Promise<Outcome> => {
  console.error(`${new Date().toISOString()} ${title}`)
  await users.connected()
  const { likes: likesBefore } = await copyOn(deployment.of('web')[0]!)
  const startMs = Date.now()
  const stalls = monitorEventLoopDelay()
  stalls.enable()
  let fault: Fault | undefined
  const activity = await users.during(async () => {
    await delay(marginMs)
    fault = await run(deployment, users)
    await users.connected()
    await delay(marginMs)
  })
  const evidence = {
    ...activity,
    residents: users.residents,
    lines: deployment.lines,
    startMs,
    endMs: Date.now(),
    fault,
    likesBefore,
  }
  // Read the store immediately. It needs no time to catch up, because likes are only confirmed after they're committed.
  const stored = await copyInStore(deployment.databaseUrl)
  const count = async (): Promise<Count[]> => {
    const copies = await Promise.all(deployment.of('web').map(copyOn))
    return [
      failedRequests(evidence),
      wrongDeliveries(evidence),
      wrongRuns(evidence),
      wrongLikes(evidence, [stored, ...copies]),
      wrongState(copies, users),
    ]
  }
  await within(waitMs, async () => (await count()).slice(1).every(({ others }) => others.length === 0))
  await delay(marginMs) // give late duplicates time to arrive
  const requests = [...activity.messages, ...activity.flagWrites, ...activity.likes]
  const slowestMs = Math.max(...requests.map(({ durationMs }) => durationMs))
  const counts = await count()
  stalls.disable()
  progress(`${counts.map(cellOf).join(', ')}; the chaos test itself paused for at most ${seconds(stalls.max / 1e6)}`)
  return { title, counts, slowestMs }
}

export const cellOf = ({ total, own, others }: Count): string =>
  `${others.length} of ${total}${own === 0 ? '' : ` (plus ${own} excused)`}`
