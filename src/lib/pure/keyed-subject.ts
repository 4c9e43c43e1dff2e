import { Observable, Subject } from 'rxjs'

/**
 * One stream per key. Emitting a value only involves that key's subscribers, whereas a filtered shared stream would
 * involve them all. A key only uses memory while it has subscribers.
 */
export class KeyedSubject<T> {
  readonly #subjects = new Map<string, Subject<T>>()
  #isComplete = false

  of$(key: string): Observable<T> {
    return new Observable<T>((subscriber) => {
      if (this.#isComplete) return subscriber.complete()
      const subject = this.#subjects.getOrInsertComputed(key, () => new Subject())
      const subscription = subject.subscribe(subscriber)
      subscription.add(() => {
        if (!subject.observed && this.#subjects.get(key) === subject) this.#subjects.delete(key)
      })
    })
  }

  isObserved(key: string): boolean {
    return this.#subjects.has(key)
  }

  next(key: string, value: T): void {
    this.#subjects.get(key)?.next(value)
  }

  complete(): void {
    this.#isComplete = true
    for (const subject of this.#subjects.values()) subject.complete()
  }
}
