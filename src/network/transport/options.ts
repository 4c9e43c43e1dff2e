import { checkOptionNames } from '../../lib/arguments.js'
import { ConfigError } from '../../lib/errors.js'
import type { Overrides } from '../../lib/options.js'
import { show } from '../../lib/show.js'

/** The valid values of a numeric option. */
export interface Range {
  readonly min: number
  readonly max: number
}

/** Node fires a longer timer at once. */
export const longestTimerMs = 2 ** 31 - 1

/**
 * Merges `given` into the defaults. Throws a `ConfigError` that names an invalid option and its valid values.
 *
 * @param withoutDefault Further options. The transport reads and checks them itself.
 */
export const completeOptions = <T extends object>(
  transport: string,
  defaults: T,
  given: Overrides<T>,
  rangeOf: (option: string) => Range,
  withoutDefault: readonly string[] = [],
): T => {
  if (typeof given !== 'object' || (given as unknown) === null) {
    throw new ConfigError(`the options of ${transport} must be an object, not ${show(given)}`)
  }
  checkOptionNames(transport, given, [...Object.keys(defaults), ...withoutDefault])
  const set = Object.entries(given).filter(([option, value]) => option in defaults && value !== undefined)
  for (const [option, value] of set) {
    const wanted = wantedInstead(value, defaults[option as keyof T], rangeOf(option))
    if (wanted === undefined) continue
    throw new ConfigError(`option "${option}" of ${transport} must be ${wanted}, not ${show(value)}`)
  }
  return { ...defaults, ...Object.fromEntries(set) }
}

const wantedInstead = (value: unknown, standard: unknown, { min, max }: Range): string | undefined => {
  if (typeof standard === 'function') return typeof value === 'function' ? undefined : 'a function'
  const fits = typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max
  return fits ? undefined : `a whole number from ${min} to ${max}`
}
