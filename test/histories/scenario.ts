import { firstValueFrom } from 'rxjs'
import type { History, Process } from './history.js'
import type { Platform } from './platform.js'

const dayMs = 86_400_000

/** How long the applications act before the deploy, and after both the deploy and the fault. */
const [beforeMs, afterMs] = [3000, 4000]

/** Starts a cluster, and replaces each of its processes in turn while the fault of the plan happens. */
export const runScenario = async (history: History, platform: Platform): Promise<void> => {
  const { plan, dice } = history
  const old = Array.from({ length: plan.size }, () => platform.start())
  await Promise.all(old.map((process) => platform.untilUp(process)))
  await history.sleep(beforeMs)
  let faultIsOver: Promise<void> | undefined
  for (const [step, process] of dice.some(old, old.length).entries()) {
    if (step === plan.fault.step) faultIsOver = runFault(history, platform)
    await replace(history, platform, process)
    await history.sleep(dice.between(0, 3000))
  }
  await faultIsOver
  await Promise.all(history.running.map((process) => platform.untilUp(process)))
  await history.sleep(afterMs)
}

const replace = async (history: History, platform: Platform, old: Process): Promise<void> => {
  if (history.plan.deploy === 'in place') {
    platform.terminate(old)
    await firstValueFrom(old.ended$)
    await history.sleep(history.dice.between(600, 1500))
    return platform.untilUp(platform.start(old.wasKilled ? undefined : old.host))
  }
  const next = platform.start()
  await platform.untilUp(next)
  if (next.wasKilled) return replace(history, platform, old)
  await history.sleep(history.dice.between(0, 1000))
  platform.terminate(old)
}

const runFault = async (history: History, platform: Platform): Promise<void> => {
  const { kind, delayMs, durationMs } = history.plan.fault
  if (kind === 'none') return
  await history.sleep(delayMs)
  const { cluster, dice, nowMs } = history
  const { network } = cluster
  const [one, other] = dice.some(history.running, 2) as [Process, Process]
  const isPair = kind === 'cut' || kind === 'one-way cut' || (kind === 'partition' && dice.chance(0.5))
  const victims = isPair ? [one, other] : [one]
  history.fault = { kind, victims, fromMs: nowMs, untilMs: nowMs + durationMs }
  history.note(`FAULT: ${kind} of ${victims.map(({ id }) => id).join(' and ')}`)
  const lasting = async (undo: () => unknown): Promise<void> => {
    await history.sleep(durationMs)
    history.note('FAULT ends')
    undo()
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
      return lasting(() => platform.start(one.host))
    case 'pause':
      one.time.pause()
      return lasting(() => one.time.resume())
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
  }
}
