import { defer, finalize, type Observable } from 'rxjs'
import { KeyedSubject } from './keyed-subject.js'

/** One stream per key prefix. Emitting takes one lookup per prefix length, however many prefixes have subscribers. */
export class PrefixedSubject<T> {
  readonly #byPrefix = new KeyedSubject<T>()
  readonly #subscriptionsByLength = new Map<number, number>()

  of$(prefix: string): Observable<T> {
    return defer(() => {
      this.#count(prefix, 1)
      return this.#byPrefix.of$(prefix).pipe(finalize(() => this.#count(prefix, -1)))
    })
  }

  next(key: string, value: T): void {
    for (const length of this.#subscriptionsByLength.keys())
      if (length <= key.length) this.#byPrefix.next(key.slice(0, length), value)
  }

  #count({ length }: string, change: 1 | -1): void {
    const count = (this.#subscriptionsByLength.get(length) ?? 0) + change
    if (count === 0) this.#subscriptionsByLength.delete(length)
    else this.#subscriptionsByLength.set(length, count)
  }
}
