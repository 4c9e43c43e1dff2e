import { seededRandom } from 'grapevine-rx/testing'
import { Dice } from '../fault-simulation/simulation/dice.js'

/** The fault that happens during the deploy, with the shortest and the longest time for which it lasts. */
const durationsMs = {
  /** A calm deploy, as a control. */
  none: [0, 0],
  /** A process is killed, and its machine refuses connections. */
  crash: [0, 0],
  /** A process is killed, and its machine never answers again. */
  vanish: [0, 0],
  /** A process is killed, and the next one starts under its name after this time. */
  restart: [0, 1000],
  pause: [5000, 25_000],
  /** No packet passes between two hosts. */
  cut: [5000, 40_000],
  /** The packets from one host to another are lost. */
  'one-way cut': [5000, 40_000],
  /** A firewall drops or rejects new connections to one host. */
  'blocked port': [5000, 40_000],
  /** One or two hosts lose all others. New processes start among the others. */
  partition: [5000, 40_000],
  /** The wall clock of a process is a day ahead or behind. */
  'clock step': [5000, 40_000],
  /** The wall clock of one process, old or new, is minutes or hours ahead or behind from its start to its end. */
  'wrong clock': [0, 0],
  /** One of three machines is switched off with all its processes, and stays off. */
  'lost machine': [0, 0],
  /** All processes share a core from now on, of which they need a quarter to a half without a deploy. */
  'slow CPU': [0, 0],
  /** The same, and users cause nine times the load for this time. */
  peak: [5000, 15_000],
} as const

/** An overload needs a larger cluster, and so has histories of its own, without a deploy. */
export type FaultKind = keyof typeof durationsMs | 'overload'

export const faultKinds = Object.keys(durationsMs) as readonly (keyof typeof durationsMs)[]

/** What a seed decides before its history begins. */
export interface Plan {
  readonly seed: number
  /** How many processes serve before and after the deploy. */
  readonly size: number
  /** The time that a packet takes in one direction. */
  readonly latencyMs: number
  readonly isEncrypted: boolean
  /** Whether the processes are spread over three machines, which are their zones. Otherwise each host is a zone. */
  readonly hasMachines: boolean
  /** Whether each process holds its node with `delayReady` until the application is ready. */
  readonly delaysReady: boolean
  /**
   * - `surge`: a new process gets a new name, and the old one leaves when it is ready, as in a Deployment of Kubernetes.
   * - `in place`: the old process leaves first, and the new one takes its name, as in a StatefulSet.
   * - `no surge`: the old process leaves first, and the new one gets a new name, as with `maxSurge: 0`. As few as two processes remain.
   */
  readonly deploy: 'surge' | 'in place' | 'no surge'
  readonly fault: {
    readonly kind: FaultKind
    /** The fault begins `delayMs` after the deploy has begun to replace this process, counted from 0. */
    readonly step: number
    readonly delayMs: number
    readonly durationMs: number
  }
  /** Another process is paused, too. The delay counts from the beginning of the first pause, and ends within it. */
  readonly secondPause: Period | undefined
  /** An extra process starts after the fault has begun, works for this duration and leaves, as in a deploy that is rolled back. */
  readonly shortLivedProcess: Period | undefined
}

interface Period {
  readonly delayMs: number
  readonly durationMs: number
}

/** Consecutive seeds take the faults in turn, so a few seeds cover all of them. */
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

/** The queue of a process outlasts the timeout of its diallers only if it has many peers. */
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

/** The promises about faults of the network assume a third process, which a deploy without a surge may lack. */
const faultsWithoutSurge: readonly FaultKind[] = ['none', 'crash', 'vanish', 'restart']

/** These draws have their own dice, so they do not change the rest of a seed's plan. */
const drawExtras = (seed: number, kind: FaultKind): Pick<Plan, 'secondPause' | 'shortLivedProcess'> => {
  const dice = new Dice(seededRandom(seed + 2 ** 30))
  const secondPause = { delayMs: dice.between(0, durationsMs.pause[0]), durationMs: dice.between(...durationsMs.pause) }
  const shortLivedProcess = { delayMs: dice.between(0, 3000), durationMs: dice.between(300, 3000) }
  return {
    secondPause: kind === 'pause' && dice.chance(0.5) ? secondPause : undefined,
    shortLivedProcess: (kind === 'pause' || kind === 'partition') && dice.chance(0.5) ? shortLivedProcess : undefined,
  }
}

/** The time from the beginning of the fault to its end, which includes a second pause. */
export const totalFaultMs = ({ fault, secondPause }: Plan): number =>
  Math.max(fault.durationMs, secondPause === undefined ? 0 : secondPause.delayMs + secondPause.durationMs)

const drawSize = (dice: Dice, kind: FaultKind, deploy: Plan['deploy']): number => {
  // Some machine has two processes, and each machine keeps one while another is replaced.
  if (kind === 'lost machine') return deploy === 'surge' ? dice.between(4, 6) : 6
  // Three processes remain while one is replaced, so a cut link leaves a way through the third.
  return deploy === 'surge' ? dice.between(3, 4) : 4
}

/** Whether the wall clock of a process is wrong. That excuses no loss and no delay. */
export const isClockFault = (kind: FaultKind): boolean => kind === 'clock step' || kind === 'wrong clock'

/** Whether the processes share a slow core. */
export const isCpuFault = (kind: FaultKind): boolean => ['slow CPU', 'peak', 'overload'].includes(kind)
