import type { Fault, FaultSimulation } from './simulation.js'

/** No fault of these kinds gives a node a reason to report a running peer as failed. */
const harmlessKinds: readonly Fault['kind'][] = ['write', 'delete', 'crash', 'leave', 'restart']

const isThrottle = ({ kind }: Fault): boolean => kind === 'throttle'
const isKept = (fault: Fault): boolean => isThrottle(fault) || harmlessKinds.includes(fault.kind)

/** Whether only a throttle can explain a false failure. Those then count from the start. */
export const isOnlyThrottled = ({ actions }: FaultSimulation): boolean =>
  actions.some(isThrottle) && actions.every(isKept)

/** A throttled simulation runs a second time without its partitions, pauses and losses, which would excuse any false failure. */
export const throttledVariantOf = (simulation: FaultSimulation): FaultSimulation => ({
  ...simulation,
  actions: simulation.actions.filter(isKept),
})
