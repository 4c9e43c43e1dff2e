import type { Json } from '../index.js'
import { reasonOf, show } from '../lib/show.js'
import { remoteErrorOf } from '../messages/calls/request-error.js'
import type { EntitiesContext } from './context.js'
import type { Rows } from './copy.js'
import { type Batch, type Refusal, type Row, textOf } from './protocol.js'
import type { CommandContext } from './types.js'

/** The owner leaves the rest of a batch to the next one when it has produced this much text. */
const maxOutputLength = 1024 * 1024

/**
 * Applies a batch to the rows of a shard, without changing them. Returns the rows to write, the last of which holds the results.
 *
 * @param obstacleOf Is `null` for an entity that is still being loaded.
 */
export const execute = (
  rows: Rows,
  { caller, number, commands }: Batch,
  obstacleOf: (id: string) => Refusal | null | undefined,
  context: EntitiesContext,
): Row[] => {
  const changed = new Map<string, Row & { readonly 3: string }>()
  const nowMs = context.clock().wallMs
  let outputLength = 0
  const results = commands.map(([id, command]): string => {
    const obstacle = outputLength > maxOutputLength ? null : obstacleOf(id)
    if (obstacle !== undefined) return JSON.stringify(obstacle)
    const held = rows.entities.get(id)
    const [, , version = held?.version ?? 0, text = held?.text ?? context.initialText] = changed.get(id) ?? []
    const { state = text, result } = apply(text, command, { id, nowMs }, context)
    // An unchanged entity is written, too, so that it does not count as idle.
    if (state !== text || (held !== undefined && context.idleMs < Infinity))
      changed.set(id, ['entities', id, version + Number(state !== text), state])
    outputLength += state.length + result.length
    return result
  })
  return [...changed.values(), ['callers', caller, number, `[${results.join()}]`]]
}

/** One command, on JSON texts. So a reducer that changes its argument and then throws has changed nothing. */
const apply = (
  text: string,
  command: string,
  about: CommandContext,
  { codec, reduce }: EntitiesContext,
): { readonly state?: string | undefined; readonly result: string } => {
  let code: Refusal['code'] = 'INVALID_COMMAND'
  try {
    const decoded = codec.decode((JSON.parse(command) as { command: Json }).command)
    code = 'REDUCER_FAILED'
    const outcome = reduce(JSON.parse(text), decoded, about)
    code = 'INVALID_OUTCOME'
    if (!isOutcome(outcome)) throw new Error(`the reducer must return { state, reply } at once, not ${show(outcome)}`)
    return {
      state: outcome.state === undefined ? undefined : textOf(outcome.state),
      result: textOf({ reply: outcome.reply }),
    }
  } catch (cause) {
    return {
      result: JSON.stringify(code === 'REDUCER_FAILED' ? refusalFor(code, cause) : { code, cause: reasonOf(cause) }),
    }
  }
}

/** A reducer that returns the bare state, or a promise, would otherwise change nothing in silence. */
const isOutcome = (outcome: unknown): boolean =>
  Object.prototype.toString.call(outcome) === '[object Object]' &&
  Object.keys(outcome as object).every((key) => key === 'state' || key === 'reply')

/** Describes what a function of the application has thrown. */
export const refusalFor = (code: Refusal['code'], thrown: unknown): Refusal => {
  try {
    return JSON.parse(textOf({ code, cause: remoteErrorOf(thrown) })) as Refusal
  } catch {
    return { code, cause: reasonOf(thrown).slice(0, 1000) }
  }
}
