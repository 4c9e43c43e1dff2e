/** Clients that append to a list with an idempotency key, often stop waiting early, and retry on any process. */
import type { DispatchOptions } from 'grapevine-rx/entities'
import { maxKeys } from '../../../../src/features/entities/runtime/idempotency.js'
import type { History } from '../history.js'
import { isLate } from './auctions.js'

interface KeyedRequest {
  readonly id: string
  /** Is negative, unlike the tokens of commands without a key. */
  readonly token: number
  readonly replies: number[]
  wasInDoubt: boolean
}

type Append = (id: string, token: number, options: DispatchOptions) => Promise<number>

export class KeyedRetries {
  readonly #requests: KeyedRequest[] = []

  constructor(
    private readonly history: History,
    private readonly ids: readonly string[],
  ) {}

  /** Sends a new request, or retries any earlier one, which may still be in flight. */
  act(append: Append): void {
    const { history } = this
    const request = this.#chooseRequest(history.dice.one(this.ids))
    const timeoutMs = history.dice.chance(0.3) ? history.dice.between(1, 10) : undefined
    append(request.id, request.token, { idempotencyKey: `${request.token}`, timeoutMs }).then(
      (length) => {
        if (request.replies.length > 0) history.count('keyed retries after a reply')
        else if (request.wasInDoubt) history.count('keyed retries after an unknown outcome')
        request.replies.push(length)
      },
      (error: unknown) => {
        if (isLate(error) && error.isRetrySafe) request.wasInDoubt ||= error.code === 'OUTCOME_UNKNOWN'
        else history.violate('a keyed command is committed or can be retried', String(error))
      },
    )
  }

  check(id: string, final: readonly number[]): void {
    for (const { token, replies } of this.#requestsFor(id))
      if (replies.some((length) => length !== final.indexOf(token) + 1))
        this.history.violate(
          'a keyed retry gets the first reply',
          `${id} ← ${token}: ${replies.join()} for ${final.join()}`,
        )
  }

  #chooseRequest(id: string): KeyedRequest {
    const { dice } = this.history
    const earlier = this.#requestsFor(id)
    if (earlier.length === maxKeys || (earlier.length > 0 && dice.chance(0.6))) return dice.one(earlier)
    const request = { id, token: -1 - this.#requests.length, replies: [], wasInDoubt: false }
    this.#requests.push(request)
    return request
  }

  #requestsFor(id: string): KeyedRequest[] {
    return this.#requests.filter((request) => request.id === id)
  }
}
