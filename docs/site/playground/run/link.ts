// A link encodes a run as plain data: `seed=7&nodes=5&end=9000&do=1000-write-ada,4000-cut-ada-bob&watch=bob`. The
// required `watch` field comes last, so a truncated link is rejected instead of playing a different run.
import { type Action, type Command, describe, inSeconds, limits, namesOf, nodeCommands, type Run } from './run.js'
import { after, firstSituation, isPossible } from './situation.js'

/** Thrown when a link doesn't describe a valid run. */
export class DamagedLinkError extends Error {}

export const formatRun = ({ seed, nodeCount, hasJob, endMs, actions, watched }: Run): string =>
  `seed=${seed}&nodes=${nodeCount}${hasJob ? '&job' : ''}&end=${endMs}&do=${actions.map(formatAction).join(',')}&watch=${watched}`

const formatAction = (action: Action): string => [action.atMs, action.kind, ...argumentsOf(action)].join('-')

const argumentsOf = (command: Command): readonly (string | number)[] => {
  switch (command.kind) {
    case 'heal':
      return []
    case 'split':
      return [command.size]
    case 'loss':
      return [command.percent]
    case 'latency':
      return [command.ms]
    case 'cut':
      return [command.node, command.other]
    default:
      return [command.node]
  }
}

/** Parses a link's fragment. Throws a `DamagedLinkError` if it's malformed or describes an impossible run. */
export const parseRun = (text: string): Run => {
  const fields = new URLSearchParams(text)
  const field = (name: string): string => fields.get(name) ?? refuse(`the "${name}" parameter is missing`)
  const seed = wholeNumber('the seed', field('seed'), 0, limits.maxSeed)
  const nodeCount = wholeNumber('the number of nodes', field('nodes'), limits.minNodes, limits.maxNodes)
  const hasJob = fields.has('job')
  const names = namesOf({ nodeCount })
  const endMs = wholeNumber('the end time', field('end'), 0, limits.maxEndMs)
  const watched = nameAmong(names, field('watch'))
  const written = field('do') === '' ? [] : field('do').split(',')
  if (written.length > limits.maxActions) refuse(`it has more than ${limits.maxActions} actions`)

  const actions: Action[] = []
  let situation = firstSituation({ nodeCount })
  for (const [time = '', ...words] of written.map((action) => action.split('-'))) {
    const atMs = wholeNumber("an action's time", time, actions.at(-1)?.atMs ?? 0, endMs)
    const command = parseCommand(words, names)
    if (!isPossible(situation, command)) refuse(`"${describe(command)}" is not possible at ${inSeconds(atMs)}`)
    situation = after(situation, command)
    actions.push({ ...command, atMs })
  }
  return { seed, nodeCount, hasJob, endMs, actions, watched }
}

const parseCommand = ([kind = '', first = '', second = '']: readonly string[], names: readonly string[]): Command => {
  switch (kind) {
    case 'heal':
      return { kind }
    case 'split':
      return { kind, size: wholeNumber('the split size', first, 1, names.length - 1) }
    case 'loss':
      return { kind, percent: wholeNumber('the loss', first, 0, limits.maxLossPercent) }
    case 'latency':
      return { kind, ms: wholeNumber('the latency', first, 0, limits.maxLatencyMs) }
    case 'cut':
      return { kind, node: nameAmong(names, first), other: nameAmong(names, second) }
    default: {
      const known = nodeCommands.find((command) => command === kind) ?? refuse('it has an unknown action')
      return { kind: known, node: nameAmong(names, first) }
    }
  }
}

const wholeNumber = (subject: string, text: string, min: number, max: number): number => {
  const isValid = /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max
  return isValid ? Number(text) : refuse(`${subject} must be a whole number from ${min} to ${max}`)
}

const nameAmong = (names: readonly string[], name: string): string =>
  names.includes(name) ? name : refuse(`it names a node other than ${names.join(', ')}`)

// Reasons must not quote arbitrary text from the link, or its author could inject their own message into the page.
const refuse = (reason: string): never => {
  throw new DamagedLinkError(`This link is invalid: ${reason}. Check that you copied the whole link.`)
}
