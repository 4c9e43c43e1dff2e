import type { History, Process } from './history.js'
import { healthyAfterMs } from './overload.js'
import { isClockFault, type Plan } from './plan.js'

/** The library promises to find another way within this time after a link is cut, but only on links of up to 80 ms. */
const relayWithinMs = 10_000

/** After the network has healed, TCP may wait this long for its next retransmission, and gossip for its next attempt. */
const recoveryMs = 10_000

/** A time during which a fault excuses a failure between two processes. */
interface Disturbance {
  readonly fromMs: number
  readonly untilMs: number
}

/** The time for a message between two healthy processes that first have to learn of each other, and to connect. */
export const transitMs = ({ plan, longestCpuWaitMs }: History): number =>
  1000 + 10 * (plan.latencyMs + longestCpuWaitMs)

export const isCut = ({ fault }: Plan): boolean => ['cut', 'one-way cut', 'blocked port'].includes(fault.kind)

/** Whether a link is cut for which the library promises no relay within a fixed time. */
export const isSlowCut = (plan: Plan): boolean => isCut(plan) && plan.latencyMs > 80

/** When communication first suffered. A wrong clock excuses no loss. */
export const calmUntilMs = ({ fault }: History): number =>
  fault === undefined || isClockFault(fault.kind) ? Infinity : fault.fromMs

/** When the fault has kept two processes from communicating; `undefined` if it never has. */
const disturbanceOf = ({ fault, plan }: History, one: Process, other: Process): Disturbance | undefined => {
  if (fault === undefined) return undefined
  const { kind, victims, fromMs, untilMs } = fault
  const hasVictim = victims.includes(one) || victims.includes(other)
  // A fault of the network also affects the next process on the host of a victim.
  const hosts = [one, other].filter(({ host }) => victims.some((victim) => victim.host === host)).length
  const relayedMs = isSlowCut(plan) ? untilMs + recoveryMs : fromMs + relayWithinMs
  switch (kind) {
    case 'crash':
    case 'vanish':
    case 'restart':
    case 'lost machine':
      return hasVictim ? { fromMs, untilMs: Infinity } : undefined
    case 'pause':
      return hasVictim ? { fromMs, untilMs: untilMs + recoveryMs } : undefined
    case 'partition':
      // A process that starts as the partition heals may join through the other side.
      return hosts === 1 || [one, other].some(({ startMs }) => startMs > untilMs)
        ? { fromMs, untilMs: untilMs + recoveryMs }
        : undefined
    case 'cut':
    case 'one-way cut':
      return hosts === 2 ? { fromMs, untilMs: relayedMs } : undefined
    case 'blocked port':
      return hosts > 0 ? { fromMs, untilMs: relayedMs } : undefined
    case 'slow CPU':
    case 'peak':
      return untilMs > fromMs ? { fromMs, untilMs: untilMs + recoveryMs } : undefined
    case 'overload':
      return { fromMs, untilMs: untilMs + healthyAfterMs }
    case 'none':
    case 'clock step':
    case 'wrong clock':
      return undefined
  }
}

/** Whether the fault has kept two processes from communicating at some moment of this time. */
export const isDisturbed = (history: History, pair: [Process, Process], fromMs: number, untilMs = fromMs): boolean => {
  const disturbance = disturbanceOf(history, ...pair)
  return disturbance !== undefined && disturbance.fromMs <= untilMs && fromMs <= disturbance.untilMs
}

/** Whether a process did something, in this time, on a side of a partition whose processes had all ended before it healed. */
export const isStranded = (history: History, process: Process, fromMs: number, untilMs: number): boolean => {
  const { fault, processes } = history
  if (fault?.kind !== 'partition' || untilMs < fault.fromMs || fromMs > fault.untilMs + recoveryMs) return false
  return !processes.some(
    (other) =>
      other.readyMs < fault.untilMs &&
      other.endMs > fault.untilMs + recoveryMs &&
      !isDisturbed(history, [process, other], fault.untilMs),
  )
}
