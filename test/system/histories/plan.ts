import { seededRandom } from 'grapevine-rx/testing'
import { Dice } from '../fault-simulation/simulation/dice.js'

/** The faults that can happen during the deploy, each with its minimum and maximum duration. */
const durationsMs = {
  /** A fault-free deploy, as a control. */
  none: [0, 0],
  /** A process is killed, and its machine refuses connections. */
  crash: [0, 0],
  /** A process is killed, and its machine never answers again. */
  vanish: [0, 0],
  /** A process is killed, and after this delay a new one starts with the same name. */
  restart: [0, 1000],
  pause: [5000, 25_000],
  /** All packets between two hosts are dropped. */
  cut: [5000, 40_000],
  /** Packets from one host to another are dropped, in that direction only. */
  'one-way cut': [5000, 40_000],
  /** A firewall drops or rejects new connections to one host. */
  'blocked port': [5000, 40_000],
  /** One or two hosts are cut off from the rest. New processes start on the side with the rest. */
  partition: [5000, 40_000],
  /** One process's wall clock jumps a day forward or back. */
  'clock step': [5000, 40_000],
  /** One process, old or new, has a wall clock that is off by minutes or hours for its whole life. */
  'wrong clock': [0, 0],
  /** One of the three machines is permanently switched off, killing all its processes. */
  'lost machine': [0, 0],
  /** From this point on, all processes share one core. Without a deploy, they use 25–50% of it. */
  'slow CPU': [0, 0],
  /** Like 'slow CPU', but users also generate nine times the normal load for this long. */
  peak: [5000, 15_000],
} as const

/**
 * The faults that a history can inject. `overload` is listed separately because it needs a larger cluster, and runs
 * instead of a deploy rather than during one.
 */
export type FaultKind = keyof typeof durationsMs | 'overload'

export const faultKinds = Object.keys(durationsMs) as readonly (keyof typeof durationsMs)[]

/** The parameters of a history, which are drawn from its seed before it starts. */
export interface Plan {
  readonly seed: number
  /** The number of processes before and after the deploy. */
  readonly size: number
  /** The one-way network latency. */
  readonly latencyMs: number
  readonly isEncrypted: boolean
  /**
   * Whether the processes are spread across three machines, which act as zones. Otherwise, each host is its own zone.
   */
  readonly hasMachines: boolean
  /** Whether each process calls `delayReady` to keep its node unready until the application is ready. */
  readonly delaysReady: boolean
  /**
   * How processes are replaced:
   * - `surge`: the new process gets a new name, and the old one leaves once it's ready, as in a Kubernetes Deployment.
   * - `in place`: the old process leaves first, and the new one reuses its name, as in a StatefulSet.
   * - `no surge`: the old process leaves first, and the new one gets a new name, as with `maxSurge: 0`. The cluster can
   *   shrink to two processes.
   */
  readonly deploy: 'surge' | 'in place' | 'no surge'
  readonly fault: {
    readonly kind: FaultKind
    /** The zero-based step of the deploy that triggers the fault. The fault starts `delayMs` after that step does. */
    readonly step: number
    readonly delayMs: number
    readonly durationMs: number
  }
  /**
   * Pauses a second process too. The delay is measured from the start of the first pause, and is short enough that the
   * two overlap.
   */
  readonly secondPause: Period | undefined
  /**
   * An extra process that starts after the fault does, works for `durationMs` and leaves, as in a rolled-back deploy.
   */
  readonly shortLivedProcess: Period | undefined
}

interface Period {
  readonly delayMs: number
  readonly durationMs: number
}

/** Draws the plan for a seed. Consecutive seeds cycle through the faults, so a few seeds cover them all. */
export const drawPlan = (seed: number): Plan => {
  const dice = new Dice(seededRandom(seed))
  const kind = faultKinds[seed % faultKinds.length]!
  const [shortestMs, longestMs] = durationsMs[kind]
  const deploy = dice.chance(0.75) ? 'surge' : 'in place'
  const size = drawSize(dice, kind, deploy)
  const plan: Plan = {
    seed,
    size,
    latencyMs: dice.one([1, 1, 80, 80, 300]),
    ...drawExtras(seed, kind),
    isEncrypted: dice.chance(0.2),
    deploy,
    fault: {
      kind,
      step: dice.between(0, size - 1),
      delayMs: dice.between(0, dice.one([300, 4000])),
      durationMs: dice.between(shortestMs, longestMs),
    },
    delaysReady: dice.chance(0.5),
    hasMachines: kind === 'lost machine' || dice.chance(0.3),
  }
  const lacksSurge = deploy === 'surge' && faultsWithoutSurge.includes(kind) && dice.chance(0.5)
  return lacksSurge ? { ...plan, deploy: 'no surge' } : plan
}

/**
 * Draws the plan for an overload. The cluster is large because it takes many peers to make a process's queue longer
 * than their dial timeout.
 */
export const drawOverloadPlan = (seed: number): Plan => {
  const dice = new Dice(seededRandom(seed))
  return {
    ...drawPlan(seed),
    size: dice.between(16, 18),
    latencyMs: 1,
    isEncrypted: seed % 2 === 1,
    fault: { kind: 'overload', step: 0, delayMs: dice.between(0, 4000), durationMs: dice.between(15_000, 30_000) },
    secondPause: undefined,
    shortLivedProcess: undefined,
  }
}

/**
 * The faults that can be combined with a 'no surge' deploy. The guarantees for network faults assume a third process,
 * which that deploy may not have.
 */
const faultsWithoutSurge: readonly FaultKind[] = ['none', 'crash', 'vanish', 'restart']

/**
 * Draws the second pause and the short-lived process. They use separate dice, so they don't affect the rest of the
 * seed's plan.
 */
const drawExtras = (seed: number, kind: FaultKind): Pick<Plan, 'secondPause' | 'shortLivedProcess'> => {
  const dice = new Dice(seededRandom(seed + 2 ** 30))
  const secondPause = { delayMs: dice.between(0, durationsMs.pause[0]), durationMs: dice.between(...durationsMs.pause) }
  const shortLivedProcess = { delayMs: dice.between(0, 3000), durationMs: dice.between(300, 3000) }
  return {
    secondPause: kind === 'pause' && dice.chance(0.5) ? secondPause : undefined,
    shortLivedProcess: (kind === 'pause' || kind === 'partition') && dice.chance(0.5) ? shortLivedProcess : undefined,
  }
}

/** Returns the fault's total duration, including any second pause. */
export const totalFaultMs = ({ fault, secondPause }: Plan): number =>
  Math.max(fault.durationMs, secondPause === undefined ? 0 : secondPause.delayMs + secondPause.durationMs)

const drawSize = (dice: Dice, kind: FaultKind, deploy: Plan['deploy']): number => {
  // Use enough processes that some machine has two, and that every machine still has one while a process is being
  // replaced.
  if (kind === 'lost machine') return deploy === 'surge' ? dice.between(4, 6) : 6
  // Keep three processes running during each replacement, so that traffic can be relayed around a cut link.
  return deploy === 'surge' ? dice.between(3, 4) : 4
}

/** Checks whether the fault skews a process's wall clock. Clock faults don't excuse losses or delays. */
export const isClockFault = (kind: FaultKind): boolean => kind === 'clock step' || kind === 'wrong clock'

/** Checks whether the fault makes the processes share a slow core. */
export const isCpuFault = (kind: FaultKind): boolean => ['slow CPU', 'peak', 'overload'].includes(kind)
