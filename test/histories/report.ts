import type { History } from './history.js'
import type { Workload } from './workload.js'

const shownForEachRule = 3

/** Formats a time of the simulation. */
export const seconds = (ms: number): string => `${(ms / 1000).toFixed(3)} s`

/** A history in words: its plan, what happened, the broken promises, and the command that repeats it. */
export const describeHistory = ({ name }: Workload, history: History, isVerbose = false): string => {
  const { plan, lines, violations } = history
  const { seed, size, deploy, latencyMs, isEncrypted, delaysReady, fault } = plan
  const brokenRules = [...new Set(violations.map(({ rule }) => rule))].flatMap((rule) => {
    const details = violations.filter((violation) => violation.rule === rule).map(({ detail }) => `    ${detail}`)
    return [`  broken: ${rule} (${details.length})`, ...details.slice(0, isVerbose ? Infinity : shownForEachRule)]
  })
  return [
    `${name}, seed ${seed}: ${size} processes, deploy ${deploy}, links of ${latencyMs} ms${isEncrypted ? ', encrypted' : ''}${delaysReady ? ', with delayReady' : ''}, fault: ${fault.kind}`,
    ...lines
      .filter(({ isDetail }) => isVerbose || !isDetail)
      .map(({ atMs, text }) => `${seconds(atMs).padStart(11)}  ${text}`),
    ...brokenRules,
    `  repeat: npm run histories -- --workload ${name} --from ${seed} --seeds 1 --verbose`,
  ].join('\n')
}
