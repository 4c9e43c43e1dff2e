import { type Observable, switchMap, timer } from 'rxjs'
import { backoffMs } from '../../lib/pure/backoff.js'
import { isNobody, type Login } from './feed-user.js'
import { reconnectBackoff } from './server-sent-events.js'

/**
 * Counts the consecutive logins that the server has denied. A page that answers `denied` by logging out and in again
 * would otherwise loop at the speed of the network. Guests don't count either way.
 */
export class DeniedLogins {
  #count = 0
  #last: Login | undefined
  #lastAtMs = 0

  deny(login: Login | undefined): void {
    if (login === undefined || isNobody(login) || login === this.#last) return
    this.#count++
    this.#last = login
    this.#lastAtMs = performance.now()
  }

  accept(login: Login | undefined): void {
    if (login === undefined || isNobody(login)) return
    this.#count = 0
    this.#last = undefined
  }

  /** Delays a new login's feed. One denial causes no delay, because it's usually just an expired session. */
  afterBackoff$<T>(messages$: Observable<T>): Observable<T> {
    if (this.#count < 2) return messages$
    // eslint-disable-next-line no-restricted-properties -- spreads the retries of many browsers over time
    const waitMs = this.#lastAtMs + backoffMs(this.#count - 1, reconnectBackoff, Math.random) - performance.now()
    return waitMs > 0 ? timer(waitMs).pipe(switchMap(() => messages$)) : messages$
  }
}
