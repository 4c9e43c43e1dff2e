// Results that do nothing until something starts them, and harmless objects that resemble them.
import { Readable } from 'node:stream'
import { noop, type Observable, type Observer, observable, Subscription } from 'rxjs'

/** Another library's Observable, shaped like xstream's and Bacon's. */
class Stream {
  readonly subscribe = noop
  readonly map = noop;

  [observable](): this {
    return this
  }
}

/** An XState actor can be observed too, but it's already running. */
class Actor {
  readonly subscribe = noop;

  [observable](): this {
    return this
  }
}

/** An application's own class, whose fluent methods may return the instance. */
class Generator {
  readonly stop = (): this => this
}

/** An Observable from another copy of RxJS, whose `pipe` returns a new object even without operators. */
export class OtherCopy {
  constructor(private readonly source$: Observable<unknown>) {}

  lift(operator: never): OtherCopy {
    // eslint-disable-next-line @typescript-eslint/no-deprecated -- RxJS 7's operators call it
    return new OtherCopy(this.source$.lift(operator))
  }

  pipe(...operators: []): OtherCopy {
    return new OtherCopy(this.source$.pipe(...operators))
  }

  subscribe(observer: Observer<unknown>): Subscription {
    return this.source$.subscribe(observer)
  }

  [observable](): this {
    return this
  }
}

export const lazyResults = {
  *'a generator'() {
    yield 1
  },
  async *'an async generator'() {
    yield await Promise.resolve(1)
  },
  "another library's Observable": () => new Stream(),
  "a promise of another library's Observable": () => Promise.resolve(new Stream()),
}

export const harmlessResults = {
  'a query builder': () => ({ where: noop, pipe: noop, map: noop, [Symbol.asyncIterator]: noop }),
  'a Node stream': () => Readable.from([]),
  'a client with a subscribe method': () => ({ send: noop, emit: noop, subscribe: noop }),
  'a Subscription': () => new Subscription(),
  'an actor': () => new Actor(),
  'an instance of a class named Generator': () => new Generator(),
  'an array iterator': () => [1].values(),
  'a mock that claims to have every method': () =>
    new Proxy({}, { has: (_, name) => !String(name).includes('effect'), get: (_, name) => name !== 'then' && noop }),
}
