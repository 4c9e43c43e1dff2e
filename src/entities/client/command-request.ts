import { checkOptions, hasMethod, where } from '../../lib/arguments.js'
import { show } from '../../lib/show.js'
import type { EntityError } from '../errors.js'
import { checkId, encodeCall, errorOf, type Failure, invalidInput } from '../runtime/commands.js'
import { isInCrowdedHandler } from '../runtime/outbox.js'
import { aTimeout, type Settings } from '../settings.js'
import type { DispatchOptions } from '../types.js'

/** The arguments of one call of `dispatch`, before validation. */
export interface CommandRequest {
  readonly id: string
  readonly name: string
  readonly input: unknown
  readonly options: DispatchOptions | undefined
}

const optionRules = {
  signal: where('an AbortSignal', (value) => hasMethod(value, 'throwIfAborted')),
  timeoutMs: aTimeout,
}

/** Returns the encoded `Call` for the owner. Throws an `EntityError` if an argument is invalid. */
export const encodeRequest = (request: CommandRequest, { commands }: Pick<Settings, 'commands'>): string => {
  const { id, name, input, options } = request
  checkId(id, 'a command')
  const command = commands.get(name)
  if (command === undefined) {
    const cause = `there is no such command, only ${[...commands.keys()].join(', ')}`
    throw commandError({ code: 'NO_HANDLER', cause }, request)
  }
  try {
    if (options !== undefined) checkOptions('dispatch', options, optionRules)
    return encodeCall({ id, name, mayExceedEventLimit: isInCrowdedHandler(), input: command.codec.encode(input) })
  } catch (thrown) {
    throw commandError(invalidInput(thrown), request)
  }
}

export const commandError = (failure: Failure, { id, name }: Omit<CommandRequest, 'input'>): EntityError =>
  errorOf(failure, `the command ${show(name)}`, id)
