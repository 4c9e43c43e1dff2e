import type { History, Process } from './history.js'
import { healthyAfterMs } from './overload.js'
import { isClockFault, type Plan } from './plan.js'

/** The library guarantees to route around a cut link within this time, but only if the latency is at most 80 ms. */
const relayWithinMs = 10_000

/** The time allowed to replace a relay that has exited: one silent connection, and one dial of the cut link. */
const nextRelayWithinMs = 4000

/** The time allowed for recovery after the network heals, since both TCP and gossip may be waiting to retry. */
export const recoveryMs = 10_000

/** A period in which a fault excuses failures between two processes. */
interface Disturbance {
  readonly fromMs: number
  readonly untilMs: number
}

/** Returns the time allowed for a message between two healthy processes, including discovery and connection setup. */
export const transitMs = ({ plan, longestCpuWaitMs }: History): number =>
  1000 + 10 * (plan.latencyMs + longestCpuWaitMs)

export const isCut = ({ fault }: Plan): boolean => ['cut', 'one-way cut', 'blocked port'].includes(fault.kind)

/** Checks whether the plan cuts a link whose latency is too high for the relay deadline to apply. */
export const isSlowCut = (plan: Plan): boolean => isCut(plan) && plan.latencyMs > 80

/**
 * Returns the time at which a fault first disrupted communication, or `Infinity` if none has. Clock faults don't count,
 * because they don't excuse losses.
 */
export const calmUntilMs = ({ fault }: History): number =>
  fault === undefined || isClockFault(fault.kind) ? Infinity : fault.fromMs

/**
 * Returns the deadline for routing around a link that was cut at `fromMs`. A third process that exits before then may
 * have been the relay, with the backlog still unacknowledged.
 */
const relayedMsOf = ({ processes }: History, pair: readonly Process[], fromMs: number): number => {
  const dueMs = fromMs + relayWithinMs
  const exited = processes.filter((process) => !pair.includes(process) && process.endMs <= dueMs)
  return Math.max(dueMs, ...exited.map(({ endMs }) => endMs + nextRelayWithinMs))
}

/** Returns the period in which the fault kept two processes from communicating, or `undefined` if it didn't. */
const disturbanceOf = (history: History, one: Process, other: Process): Disturbance | undefined => {
  const { fault, plan } = history
  if (fault === undefined) return undefined
  const { kind, victims, fromMs, untilMs } = fault
  const hasVictim = victims.includes(one) || victims.includes(other)
  // Compare hosts, because a network fault also affects the next process on a victim's host.
  const hosts = [one, other].filter(({ host }) => victims.some((victim) => victim.host === host)).length
  const relayedMs = isSlowCut(plan) ? untilMs + recoveryMs : relayedMsOf(history, [one, other], fromMs)
  switch (kind) {
    case 'crash':
    case 'vanish':
    case 'restart':
    case 'lost machine':
      return hasVictim ? { fromMs, untilMs: Infinity } : undefined
    case 'pause':
      return hasVictim ? { fromMs, untilMs: untilMs + recoveryMs } : undefined
    case 'partition':
      // A process that starts just as the partition heals may join through the other side.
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

/** Checks whether the fault kept two processes from communicating at any point between `fromMs` and `untilMs`. */
export const isDisturbed = (history: History, pair: [Process, Process], fromMs: number, untilMs = fromMs): boolean => {
  const disturbance = disturbanceOf(history, ...pair)
  return disturbance !== undefined && disturbance.fromMs <= untilMs && fromMs <= disturbance.untilMs
}

/**
 * Checks whether a process's work in the given period was stranded by a partition, meaning that no process on its side
 * survived until the cluster recovered.
 */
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
