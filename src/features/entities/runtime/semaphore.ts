import { type Observable, Subscription } from 'rxjs'

/** Unsubscribing returns the permit to its semaphore. */
export type Permit = Subscription

/** A counting semaphore that serves its waiters in the order of their arrival. A key waits at most once. */
export class Semaphore {
  readonly #waiters = new Map<string, (permit: Permit) => void>()
  readonly #reserved = new Map<string, Permit>()
  #used = 0
  #isGranting = false

  /** @param limit Returns the number of permits. Call `grant` after it has risen. */
  constructor(private readonly limit: () => number) {}

  get hasRoom(): boolean {
    return this.#used < this.limit()
  }

  get waiterCount(): number {
    return this.#waiters.size
  }

  /** Returns the permit that is reserved for the key, or a free one. */
  tryAcquire(key: string): Permit | undefined {
    const reserved = this.#reserved.get(key)
    this.#reserved.delete(key)
    return reserved ?? (this.hasRoom ? this.#newPermit() : undefined)
  }

  /** Calls `granted` as soon as a permit is free, which may be at once. */
  acquire(key: string, granted: (permit: Permit) => void): void {
    this.#waiters.set(key, granted)
    this.grant()
  }

  /**
   * Lets synchronous code wait after `tryAcquire` has failed. When a permit is free, the semaphore reserves it for the
   * key and subscribes to `retry$`, which should lead to another `tryAcquire`. The reservation ends with that stream.
   */
  reserve(key: string, retry$: Observable<unknown>): void {
    this.acquire(key, (permit) => {
      this.#reserved.get(key)?.unsubscribe()
      this.#reserved.set(key, permit)
      retry$.subscribe().add(() => {
        if (this.#reserved.get(key) !== permit) return
        this.#reserved.delete(key)
        permit.unsubscribe()
      })
    })
  }

  cancel(key: string): void {
    this.#waiters.delete(key)
  }

  /** Gives the free permits to the waiters. */
  grant(): void {
    // A waiter may return its permit at once. Recursion would then overflow the stack.
    if (this.#isGranting) return
    this.#isGranting = true
    for (const [key, granted] of this.#waiters) {
      if (!this.hasRoom) break
      this.#waiters.delete(key)
      granted(this.#newPermit())
    }
    this.#isGranting = false
  }

  #newPermit(): Permit {
    this.#used += 1
    return new Subscription(() => {
      this.#used -= 1
      this.grant()
    })
  }
}
