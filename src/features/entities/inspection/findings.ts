// Formats an entity report for the command line and the dashboard. This file also runs in browsers.
import { formatDuration } from '../../../lib/pure/clock.js'
import { formatBytes, formatCount, formatMs } from '../../common/words.js'
import type { RecordSummary, EntityReport, QueueStatus } from './entity-status.js'

/** One line of a look-up. */
export interface Finding {
  readonly label: string
  readonly text: string
  /** Whether it may explain why the entity is slow. */
  readonly isProblem: boolean
}

type Statement = Omit<Finding, 'label'>

/** A wait of this length is unusual for a command, a timer, an event or a store. */
const notableMs = 1000
const maxNamed = 5

/** The findings give the size of the state, but never its contents. */
export const findingsOf = (report: EntityReport): readonly Finding[] => {
  const { contents, queues, unresponsive } = report
  const statements: Record<string, Statement> = {
    Owner: ownerOf(report),
    Store: storeOf(report),
    Commands: commandsOf(queues),
    ...(contents === null
      ? { State: problem('unknown, because its row could not be read') }
      : { Timers: timersOf(contents), Events: eventsOf(contents), State: stateOf(contents) }),
    ...(unresponsive.length > 0 && { 'No answer': problem(`${listOf(unresponsive)}; commands may also wait there`) }),
  }
  return Object.entries(statements).map(([label, statement]) => ({ label, ...statement }))
}

const fine = (text: string): Statement => ({ text, isProblem: false })

const problem = (text: string): Statement => ({ text, isProblem: true })

const ownerOf = ({ owner, unresponsive }: EntityReport): Statement => {
  if (owner === null) return problem('none, because no live process may host these entities; check the option "role"')
  return unresponsive.includes(owner) ? problem(`${owner}, which does not answer`) : fine(owner)
}

const storeOf = ({ loadMs, source }: EntityReport): Statement => {
  if (loadMs === null) return problem(`fails or is too slow for ${source}; see the diagnostics there`)
  return { text: `has answered ${source} in ${formatMs(loadMs)}`, isProblem: loadMs >= notableMs }
}

const commandsOf = (queues: readonly QueueStatus[]): Statement => {
  const [first] = queues
  if (first === undefined) return fine('none waits')
  const { caller, oldest } = first
  const counts = listOf(queues.map((queue) => `${formatCount(queue.count)} on ${queue.caller}`))
  const text = `${counts}; the oldest, ${oldest.name}, has waited on ${caller} for ${formatMs(oldest.ageMs)}`
  return { text, isProblem: oldest.ageMs >= notableMs }
}

const timersOf = ({ timers }: RecordSummary): Statement => {
  const textOf = ({ name, dueInMs, isQuarantined }: RecordSummary['timers'][number]): string => {
    if (isQuarantined) return `${name} is quarantined`
    return dueInMs < 0 ? `${name} is ${formatDuration(-dueInMs)} overdue` : `${name} in ${formatDuration(dueInMs)}`
  }
  return {
    text: timers.map(textOf).join(', ') || 'none',
    isProblem: timers.some(({ dueInMs }) => dueInMs <= -notableMs),
  }
}

const eventsOf = ({ events }: RecordSummary): Statement => {
  if (events === null) return fine('none waits')
  const { kind, ageMs, failures } = events.oldest
  const text = `${formatCount(events.count)}; the oldest, ${kind}, has waited for its handler for ${formatMs(ageMs)}`
  if (failures > 0) return problem(`${text}; attempt ${failures} has failed`)
  return { text, isProblem: ageMs >= notableMs }
}

const stateOf = ({ stateBytes, state }: RecordSummary): Statement => {
  if (stateBytes === null) return fine('none, so the entity does not exist')
  const size = stateBytes < 1024 ? `${stateBytes} bytes` : formatBytes(stateBytes)
  return fine(state === null ? `${size}; the option "showStates" of the entities would show it` : size)
}

const listOf = (items: readonly string[]): string =>
  items.slice(0, maxNamed).join(', ') + (items.length > maxNamed ? ` and ${items.length - maxNamed} more` : '')
