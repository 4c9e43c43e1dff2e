import type { History } from './history.js'
import type { Plan } from './plan.js'
import type { Workload } from './workload.js'

const shownForEachRule = 3

/** Formats a simulated time in seconds. */
export const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`

export const brokenRules = ({ violations }: History): string[] => [...new Set(violations.map(({ rule }) => rule))]

const isOverload = ({ fault }: Plan): boolean => fault.kind === 'overload'

export const describePlan = ({ name }: Workload, plan: Plan): string =>
  [
    `${name}, seed ${plan.seed}: ${plan.size} processes`,
    ...(plan.hasMachines ? ['on three machines'] : []),
    ...(isOverload(plan) ? [] : [`deploy ${plan.deploy}`]),
    `links of ${plan.latencyMs} ms`,
    ...(plan.isEncrypted ? ['encrypted'] : []),
    ...(plan.delaysReady ? ['with delayReady'] : []),
    `fault: ${plan.fault.kind}`,
    ...(plan.secondPause ? ['a second pause'] : []),
    ...(plan.shortLivedProcess ? ['a short-lived process'] : []),
  ].join(', ')

/** Formats a history's plan, events and violations, followed by the command to reproduce it. */
export const describeHistory = (workload: Workload, history: History, isVerbose = false): string => {
  const { plan, lines, violations } = history
  const describeRule = (rule: string): string[] => {
    const details = violations.filter((violation) => violation.rule === rule).map(({ detail }) => `    ${detail}`)
    return [`  broken: ${rule} (${details.length})`, ...details.slice(0, isVerbose ? Infinity : shownForEachRule)]
  }
  return [
    describePlan(workload, plan),
    ...lines
      .filter(({ isDetail }) => isVerbose || !isDetail)
      .map(({ atMs, text }) => `${seconds(atMs).padStart(11)}  ${text}`),
    ...brokenRules(history).flatMap(describeRule),
    `  repeat: npm run histories -- --workload ${workload.name}${isOverload(plan) ? ' --overload' : ''} --from ${plan.seed} --seeds 1 --verbose`,
  ].join('\n')
}
