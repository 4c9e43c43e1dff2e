// The shape of a row in the table of callbacks, and the results that each row is tested with.
import { defer } from 'rxjs'

/** Wraps a callback's body in a promise or an Observable. Typed as `never` so that it fits any callback. */
export type Later = (produce: () => unknown) => never

const promise = (produce: () => unknown) => Promise.resolve().then(produce)
const observable = (produce: () => unknown) => defer(() => promise(produce))

export const forms = {
  'a promise': promise,
  'an Observable': observable,
  'a promise of an Observable': (produce: () => unknown) => Promise.resolve(observable(produce)),
  // Jest fails the test if we leave this rejection unhandled.
  'a promise that rejects': () => Promise.reject(new Error('too late')),
  *'a generator'(produce: () => unknown) {
    yield produce()
  },
}

export type Form = keyof typeof forms

const formsByTreatment = {
  /** We wait for the result, and use its value or report its failure. */
  awaited: ['a promise', 'an Observable', 'a promise of an Observable'],
  /** We throw or report an error that explains the problem. */
  refused: ['a promise', 'an Observable', 'a promise that rejects'],
  /** Refused, and whatever the callback guards stays hidden. */
  'fails closed': ['a promise', 'an Observable', 'a promise that rejects'],
  /** The result is the application's own data, so we hand it back untouched. */
  'passed on': ['a promise', 'an Observable'],
} satisfies Record<string, Form[]>

export interface Case {
  readonly treatment: keyof typeof formsByTreatment
  /** Replaces the treatment's usual forms. */
  readonly only?: readonly Form[]
  /** What the application sees, for every form. */
  readonly outcome: unknown
}

/** Passes a callback that returns `later(...)` to the library, and returns what the application sees. */
export type Observe = (later: Later) => unknown

export type Row = (Case & { readonly observe: Observe }) | { readonly treatment: 'exempt'; readonly reason: string }

/** A callback has several rows if its treatment depends on the form or on where it's used. */
export type Rows = Readonly<Record<string, Row | readonly Row[]>>

export const formsOf = ({ treatment, only }: Case): readonly Form[] => only ?? formsByTreatment[treatment]

/** A callback's body whose failure shows that we ran it and waited for it. */
export const fail = (): never => {
  throw new Error('boom')
}

/** Returns the result of `act`, or its error as a string. */
export const attempt = async (act: () => unknown): Promise<unknown> => {
  try {
    return await act()
  } catch (error) {
    return String(error)
  }
}

export const containing = (text: string): unknown => expect.stringContaining(text)

export const notSynchronous = (subject: string): unknown =>
  containing(`${subject} must be synchronous, but it returned`)
