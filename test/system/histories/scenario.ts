import { firstValueFrom } from 'rxjs'
import type { History, Process } from './history.js'
import { isCpuFault, totalFaultMs } from './plan.js'
import type { Platform } from './platform.js'
import { SlowCore } from './slow-core.js'

const minuteMs = 60_000
const dayMs = 86_400_000

const peakFactor = 9

/** How long the applications run before the deploy, and after both the deploy and the fault have finished. */
const beforeMs = 3000
const afterMs = 4000

/** Starts a cluster and replaces its processes one by one, injecting the planned fault along the way. */
export const runScenario = async (history: History, platform: Platform): Promise<void> => {
  const { plan, dice } = history
  if (plan.fault.kind === 'wrong clock') {
    const offsetMs = dice.one([1, -1]) * dice.one([dice.between(2, 30), 60 * dice.between(1, 12)]) * minuteMs
    platform.planWrongClock(dice.between(0, 2 * plan.size - 1), offsetMs)
  }
  const old = Array.from({ length: plan.size }, () => platform.start())
  await Promise.all(old.map((process) => platform.untilUp(process)))
  await history.sleep(beforeMs)
  const core = new SlowCore(history)
  if (isCpuFault(plan.fault.kind)) await core.measureNormalLoad()
  let faultIsOver: Promise<unknown> | undefined
  for (const [step, process] of dice.some(old, old.length).entries()) {
    if (step === plan.fault.step)
      faultIsOver = Promise.all([runFault(history, platform, core), runShortLivedProcess(history, platform)])
    await replace(history, platform, process)
    await history.sleep(dice.between(0, 3000))
  }
  await faultIsOver
  await Promise.all(history.running.map((process) => platform.untilUp(process)))
  if (isCpuFault(plan.fault.kind)) await core.expectRecovery()
  await history.sleep(afterMs)
}

const replace = async (history: History, platform: Platform, old: Process): Promise<void> => {
  if (history.plan.deploy !== 'surge') {
    const isInPlace = history.plan.deploy === 'in place'
    platform.terminate(old)
    await firstValueFrom(old.ended$)
    await history.sleep(history.dice.between(600, isInPlace ? 1500 : 5000))
    return platform.untilUp(
      platform.start({ host: isInPlace && !old.wasKilled ? old.host : undefined, machine: old.machine }),
    )
  }
  const next = platform.start({ machine: old.machine })
  await platform.untilUp(next)
  if (next.wasKilled) return replace(history, platform, old)
  await history.sleep(history.dice.between(0, 1000))
  platform.terminate(old)
}

const runShortLivedProcess = async (history: History, platform: Platform): Promise<void> => {
  const { fault, shortLivedProcess } = history.plan
  if (shortLivedProcess === undefined) return
  await history.sleep(fault.delayMs + shortLivedProcess.delayMs)
  const process = platform.start()
  await platform.untilUp(process)
  await history.sleep(shortLivedProcess.durationMs)
  platform.terminate(process)
}

const runSecondPause = async (history: History, process: Process): Promise<void> => {
  const { secondPause } = history.plan
  if (secondPause === undefined) return
  await history.sleep(secondPause.delayMs)
  history.note(`the pause of ${process.id} begins`)
  process.time.pause()
  await history.sleep(secondPause.durationMs)
  history.note(`the pause of ${process.id} ends`)
  process.time.resume()
}

/** Picks the processes that the fault will affect. */
const drawVictims = ({ plan, dice, running }: History): readonly Process[] => {
  const { kind } = plan.fault
  const [one, other] = dice.some(running, 2) as [Process, Process]
  if (kind === 'lost machine') return running.filter(({ machine }) => machine === one.machine)
  if (isCpuFault(kind)) return running
  const isPair = kind === 'cut' || kind === 'one-way cut' || (kind === 'partition' && dice.chance(0.5))
  return isPair || plan.secondPause !== undefined ? [one, other] : [one]
}

const runFault = async (history: History, platform: Platform, core: SlowCore): Promise<void> => {
  const { kind, delayMs, durationMs } = history.plan.fault
  if (kind === 'none' || kind === 'wrong clock' || kind === 'overload') return
  await history.sleep(delayMs)
  const { cluster, dice, nowMs } = history
  const { network } = cluster
  const victims = drawVictims(history)
  const [one, other] = victims as [Process, Process]
  const fault = { kind, victims, fromMs: nowMs, untilMs: isCpuFault(kind) ? nowMs : nowMs + totalFaultMs(history.plan) }
  history.fault = fault
  history.note(`FAULT: ${kind} of ${victims.map(({ id }) => id).join(' and ')}`)
  const lasting = async (undo: () => unknown): Promise<void> => {
    await history.sleep(durationMs)
    history.note('FAULT ends')
    await undo()
  }
  switch (kind) {
    case 'crash':
      platform.kill(one)
      return
    case 'vanish':
      network.partition([one.host])
      platform.kill(one)
      return
    case 'restart':
      platform.kill(one)
      return lasting(() => platform.start({ host: one.host, machine: one.machine }))
    case 'pause':
      one.time.pause()
      await Promise.all([lasting(() => one.time.resume()), runSecondPause(history, other)])
      return
    case 'cut':
      network.cut(one.host, other.host)
      return lasting(() => network.heal())
    case 'one-way cut':
      network.setLink(one.host, other.host, { loss: 1 })
      return lasting(() => network.heal())
    case 'blocked port':
      network.blockInbound(one.host, dice.one(['drop', 'reject'] as const))
      return lasting(() => network.heal())
    case 'partition':
      network.partition(victims.map(({ host }) => host))
      return lasting(() => network.heal())
    case 'clock step': {
      const stepMs = dice.one([dayMs, -dayMs])
      history.note(`the clock of ${one.id} is a day ${stepMs > 0 ? 'ahead' : 'behind'}`)
      one.time.step(stepMs)
      return lasting(() => one.time.step(-stepMs))
    }
    case 'lost machine':
      platform.switchOff(one.machine!)
      return
    case 'slow CPU':
      core.slowDown(fault)
      return
    case 'peak':
      core.slowDown(fault)
      platform.setLoad(peakFactor)
      return lasting(() => platform.setLoad(1))
  }
}
