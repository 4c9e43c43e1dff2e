/** Runs the application's reducer. Nothing here waits, or changes the copy. */
import type { Json } from '../../index.js'
import { reasonOf, show } from '../../lib/show.js'
import { remoteErrorOf } from '../../messages/calls/request-error.js'
import { textOf } from '../protocol/json-text.js'
import { type Batch, type Change, type Failure, fullLength, type Receipt } from '../protocol/steps.js'
import type { Settings } from '../settings.js'
import type { CommandContext } from '../types.js'
import type { Copy } from './copy.js'

/** The owner leaves the rest of a batch to the next one when the reducer has produced this much text. */
const maxOutputLength = 1024 * 1024

/**
 * Returns what a batch changes. It stops early if the change is full, and the caller then sends the other commands again.
 *
 * @param wallMs The time for the reducer, in Unix ms.
 */
export const execute = (
  { caller, number, commands }: Batch,
  copy: Copy,
  wallMs: number,
  settings: Settings,
): Change & { readonly receipt: Receipt } => {
  /** Only the last state of each entity travels to the backup. */
  const states = new Map<string, string>()
  const used: string[] = []
  const results: string[] = []
  let changeLength = 0
  let outputLength = 0
  for (const { id, text: command } of commands) {
    const earlier = states.get(id)
    if (outputLength > maxOutputLength || (changeLength >= fullLength && earlier === undefined)) break
    const before = earlier ?? copy.entities.get(id)?.text ?? settings.initialText
    const { state, result } = applyCommand(before, command, { id, nowMs: wallMs }, settings)
    if (state !== before) {
      states.set(id, state)
      changeLength += earlier === undefined ? id.length + state.length : state.length - earlier.length
    } else if (settings.idleMs < Infinity) used.push(id)
    results.push(result)
    outputLength += state.length + result.length
  }
  return {
    written: Array.from(states, ([id, text]) => ({ id, text })),
    used: used.length > 0 ? used : undefined,
    receipt: { caller, number, results: `[${results.join()}]` },
  }
}

/** The JSON of the entity's state after a command, and of the command's `Result`. */
interface Applied {
  readonly state: string
  readonly result: string
}

/** Works on JSON texts, so a reducer that changes its argument and then throws has changed nothing. */
const applyCommand = (before: string, text: string, about: CommandContext, { codec, reduce }: Settings): Applied => {
  let command: unknown
  try {
    command = codec.decode((JSON.parse(text) as { command: Json }).command)
  } catch (cause) {
    return failed(before, { code: 'INVALID_COMMAND', cause: reasonOf(cause) })
  }
  let outcome: ReturnType<typeof reduce>
  try {
    outcome = reduce(JSON.parse(before), command, about)
  } catch (thrown) {
    return failed(before, { code: 'REDUCER_FAILED', cause: causeOf(thrown) })
  }
  try {
    if (!isOutcome(outcome)) throw new Error(`the reducer must return { state, reply } at once, not ${show(outcome)}`)
    const { state, reply } = outcome
    return { state: state === undefined ? before : textOf(state), result: textOf({ reply }) }
  } catch (cause) {
    return failed(before, { code: 'INVALID_OUTCOME', cause: reasonOf(cause) })
  }
}

const failed = (state: string, failure: Failure): Applied => ({ state, result: JSON.stringify(failure) })

/** A reducer that returns the bare state, or a promise, would otherwise change nothing in silence. */
const isOutcome = (outcome: unknown): boolean =>
  Object.prototype.toString.call(outcome) === '[object Object]' &&
  Object.keys(outcome as object).every((key) => key === 'state' || key === 'reply')

/** The thrown error, or only its message if its data cannot travel. */
const causeOf = (thrown: unknown): Failure['cause'] => {
  try {
    return JSON.parse(textOf(remoteErrorOf(thrown))) as Failure['cause']
  } catch {
    return reasonOf(thrown).slice(0, 1000)
  }
}
