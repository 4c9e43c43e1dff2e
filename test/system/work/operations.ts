import type { Observable, Subscription } from 'rxjs'
import { clusterFeed } from '../../../src/gossip/index.js'
import { longTtl, times, type World } from './world.js'

/** One measurement of an operation. */
export interface Run extends World {
  readonly count: number
  /** A prefix for keys and topics that no other run uses. */
  readonly id: string
  /** Ends after the measurement. */
  readonly subscriptions: Subscription
}

interface Operation {
  readonly step: (index: number) => unknown
  /** Whether all the steps have taken effect. */
  readonly isDone: () => boolean
}

const lastKey = ({ id, count }: Run): string => `${id}${count - 1}`
const hasArrived = (run: Run): boolean => run.b.gossip.value(run.a.gossip.name, lastKey(run)) !== undefined

/** Returns a function that tells how often a stream has emitted. */
const counter = ({ subscriptions }: Run, source$: Observable<unknown>): (() => number) => {
  let count = 0
  subscriptions.add(source$.subscribe(() => count++))
  return () => count
}

/** Makes an operation that subscribes to a stream about a single key, and reads its first value. */
const reading =
  (stream$: (run: Run, key: string) => Observable<unknown>) =>
  (run: Run): Operation => {
    let count = 0
    run.b.gossip.set(`${run.id}one`, 1)
    const read = (): void =>
      stream$(run, `${run.id}one`)
        .subscribe(() => count++)
        .unsubscribe()
    // The first reads may build an index.
    times(50, read)
    return { step: read, isDone: () => count === 50 + run.count }
  }

/** Each function prepares an operation, which isn't counted, and returns it. */
export const operations: Record<string, (run: Run) => Operation> = {
  set: (run) => ({ step: (i) => run.a.gossip.set(`${run.id}${i}`, i), isDone: () => hasArrived(run) }),
  renew: (run) => {
    const step = (i: number): void => run.a.gossip.set(`${run.id}${i}`, i, longTtl)
    times(run.count, (i) => run.a.gossip.set(`${run.id}${i}`, -1, longTtl))
    return { step, isDone: () => run.b.gossip.value(run.a.gossip.name, lastKey(run)) === run.count - 1 }
  },
  delete: (run) => {
    times(run.count, (i) => run.a.gossip.set(`${run.id}${i}`, i))
    return { step: (i) => run.a.gossip.delete(`${run.id}${i}`), isDone: () => !hasArrived(run) }
  },
  'update a family': (run) => {
    const emissions = counter(run, run.a.gossip.family$(`${run.id}*`))
    return { step: (i) => run.a.gossip.set(`${run.id}${i % 20}`, i), isDone: () => emissions() > 20 }
  },
  track: ({ a, b, id, count, subscriptions }) => ({
    step: (i) => subscriptions.add(a.presence.track(id, `user${i}`, i)),
    isDone: () => b.presence.list(id).size === count,
  }),
  'set in a map': (run) => ({
    step: (i) => run.a.map.set(`${run.id}${i}`, i, longTtl),
    isDone: () => run.b.map.get(lastKey(run)) !== undefined,
  }),
  send: (run) => {
    const received = counter(run, run.b.messages.of$(run.id))
    return { step: (i) => run.a.messages.send(run.b.gossip.name, run.id, i), isDone: () => received() === run.count }
  },
  request: ({ a, b, id, count, subscriptions }) => {
    let answers = 0
    subscriptions.add(b.messages.answer(id, (value) => value))
    return {
      step: (i) => a.messages.request(b.gossip.name, id, i).subscribe(() => answers++),
      isDone: () => answers === count,
    }
  },
  'read a key': reading(({ a }, key) => a.gossip.values$(key)),
  'read a family': reading(({ a }, key) => a.gossip.family$(`${key}*`)),
  'open a feed': (run) => {
    const opened: (() => number)[] = []
    const step = (): number => opened.push(counter(run, clusterFeed(run.a.gossip, { families: [`${run.id}*`] })))
    return { step, isDone: () => opened.every((messages) => messages() > 0) }
  },
}
