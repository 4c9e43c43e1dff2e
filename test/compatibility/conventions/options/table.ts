// The shape of the options table, and the ways in which it passes each option.
import { inspect } from 'node:util'

/** Builds an options object in which the row's option has this value, along with any `others`. */
type Given<O, V> = (value: V, others?: Partial<O>) => O

/** Uses an option and returns, or throws, something that shows its effect. */
type Row<O, V> = (given: Given<O, V>) => unknown

/** One row per option. The compiler rejects a table that misses one. */
export type Rows<O> = { readonly [K in keyof O]-?: Row<O, NonNullable<O[K]>> }

export interface Table {
  /** The function or method that takes the options. */
  readonly caller: string
  /** The names of their types in the API report. */
  readonly types: readonly string[]
  readonly rows: Readonly<Record<string, Row<never, never>>>
}

export const table = <O>(caller: string, types: readonly string[], rows: Rows<O>): Table =>
  ({ caller, types, rows }) as unknown as Table

/** Creates the rows for options whose effects can all be observed in the same way. */
export const sampled = <O>(samples: { readonly [K in keyof O]-?: NonNullable<O[K]> }, use: (options: O) => unknown) =>
  Object.fromEntries(
    Object.entries(samples).map(([name, value]) => [name, (given: Given<O, unknown>) => use(given(value))]),
  ) as Rows<O>

type Options = Record<string, unknown>

/** Whether this is an arrow function, as opposed to a class. */
const isCallback = (value: unknown): value is (...parameters: unknown[]) => unknown =>
  typeof value === 'function' && !('prototype' in value)

/** Defines options as getters and methods that, like those which use a private field, need their own `this`. */
const define = (options: Options, holder: object, self: object, enumerable: boolean): object => {
  const ifSelf = (receiver: unknown, value: unknown): unknown => {
    if (receiver !== self) throw new TypeError('an option was used without its "this"')
    return value
  }
  for (const [name, value] of Object.entries(options)) {
    const members = {
      get(): unknown {
        return ifSelf(this, value)
      },
      method(...parameters: unknown[]): unknown {
        return (ifSelf(this, value) as (...parameters: unknown[]) => unknown)(...parameters)
      },
    }
    const { get, method } = members
    Object.defineProperty(holder, name, isCallback(value) ? { value: method, enumerable } : { get, enumerable })
  }
  return self
}

const asInstance = (options: Options): object => {
  class Config {} // eslint-disable-line @typescript-eslint/no-extraneous-class -- `define` adds its members
  return define(options, Config.prototype, new Config(), false)
}

const asLiteral = (options: Options): object => {
  const literal = {}
  return define(options, literal, literal, true)
}

const forms = {
  field: (name, value, others) => ({ ...others, [name]: value }),
  inClass: (name, value, others) => asInstance({ ...others, [name]: value }),
  inLiteral: (name, value, others) => asLiteral({ ...others, [name]: value }),
  omitted: (_name, _value, others) => ({ ...others }),
  unset: (name, _value, others) => ({ ...others, [name]: undefined }),
} satisfies Record<string, (name: string, value: unknown, others?: Options) => object>

/** What a row observed for each way of passing its option. */
export type Effects = Readonly<Record<keyof typeof forms, string>>

export const effectsOf = async (name: string, row: Row<never, never>): Promise<Effects> => {
  const effects: Record<string, string> = {}
  for (const [form, build] of Object.entries(forms)) {
    try {
      const effect: unknown = await row((value, others) => build(name, value, others) as never)
      effects[form] = inspect(effect, { depth: null, sorted: true })
    } catch (error) {
      effects[form] = `throws ${String(error)}`
    }
  }
  return effects as Effects
}
