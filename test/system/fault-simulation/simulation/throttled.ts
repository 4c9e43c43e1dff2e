import type { Fault, FaultSimulation } from './simulation.js'

/** The kinds of faults that give a node no reason to declare a running peer failed. */
const harmlessKinds: readonly Fault['kind'][] = ['write', 'delete', 'crash', 'leave', 'restart']

const isThrottle = ({ kind }: Fault): boolean => kind === 'throttle'
const isKept = (fault: Fault): boolean => isThrottle(fault) || harmlessKinds.includes(fault.kind)

/**
 * Returns whether throttling is the only fault that could explain a false failure. If so, false failures are checked
 * from the start of the run.
 */
export const isOnlyThrottled = ({ actions }: FaultSimulation): boolean =>
  actions.some(isThrottle) && actions.every(isKept)

/**
 * Returns the simulation with only its throttles and harmless faults. A throttled simulation runs a second time in this
 * form, because partitions, pauses and packet loss would excuse any false failure.
 */
export const throttledVariantOf = (simulation: FaultSimulation): FaultSimulation => ({
  ...simulation,
  actions: simulation.actions.filter(isKept),
})
