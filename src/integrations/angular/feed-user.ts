import { computed, type Injector, runInInjectionContext, signal, untracked } from '@angular/core'
import { synchronous } from '../../lib/awaited.js'
import { ConfigError } from '../../lib/errors.js'

/** The result of the application's `user` function. `error` is present if the function failed. */
export interface Login {
  readonly id?: unknown
  readonly error?: unknown
}

export const isNobody = ({ id }: Login): boolean => id === undefined || id === null || id === ''

/** Tracks who is logged in. */
export class FeedUser {
  readonly #checks = signal(0)

  /** Keeps its identity until the user changes. Never throws, because every signal of the feed reads it. */
  readonly login = computed(
    (): Login => {
      this.#checks()
      try {
        return { id: checkedId(runInInjectionContext(this.injector, this.read)) }
      } catch (error) {
        return { error }
      }
    },
    { equal: (one, other) => Object.is(one.id, other.id) && 'error' in one === 'error' in other },
  )

  constructor(
    private readonly read: () => unknown,
    private readonly injector: Injector,
  ) {}

  /** Asks the application again, since its function may read something other than a signal, such as a cookie. */
  recheck(): Login {
    return untracked(() => {
      this.#checks.update((count) => count + 1)
      return this.login()
    })
  }
}

/** Throws unless we can compare the id by value. A new object on each call would look like endless logins. */
const checkedId = (id: unknown): unknown => {
  synchronous('option "user" of provideGossip', id, "put the user's id in a signal, for example with toSignal")
  if (Object(id) !== id) return id
  throw new ConfigError(
    `option "user" of provideGossip must return the user's id, but its result's type is ${typeof id}`,
  )
}
