import { VirtualScheduler } from 'grapevine-rx/testing'
import * as rxjs from 'rxjs'
import { type Marble, type PipeOutput, windowMs } from '../run/frame.js'
import type { Emission, Recording } from './recording.js'

const maxMarbles = 200
const maxTextLength = 200

/**
 * Runs the visitor's code against a node's recorded emissions, on a separate virtual clock. This keeps the code from
 * affecting the run, and lets an edited pipe show what it would have emitted from the start.
 */
export class Pipe {
  readonly scheduler = new VirtualScheduler()
  readonly #inputs: Record<Emission['stream'], rxjs.Subject<unknown>> = {
    updates$: new rxjs.Subject(),
    peers$: new rxjs.ReplaySubject(1),
    failures$: new rxjs.Subject(),
    phi$: new rxjs.Subject(),
  }
  readonly #subscription = new rxjs.Subscription()
  #marbles: Marble[] = []
  #problem: string | undefined
  #playedCount = 0

  constructor(
    readonly code: string,
    readonly recording: Recording,
  ) {
    this.scheduler.schedule(() => this.#subscribe())
  }

  outputAt(nowMs: number): PipeOutput {
    for (const { atMs, stream, value } of this.recording.slice(this.#playedCount)) {
      this.scheduler.advanceTo(atMs)
      this.#inputs[stream].next(copyOf(value))
    }
    this.#playedCount = this.recording.length
    this.scheduler.advanceTo(nowMs)
    this.#marbles = this.#marbles.filter(({ atMs }) => atMs >= nowMs - windowMs).slice(-maxMarbles)
    return { marbles: [...this.#marbles], problem: this.#problem }
  }

  stop(): void {
    this.#subscription.unsubscribe()
  }

  #subscribe(): void {
    try {
      const result = evaluate(this.code, { ...rxjs, ...this.#inputs, gossip: { ...this.#inputs } })
      if (!rxjs.isObservable(result)) {
        this.#problem =
          "The code must evaluate to an Observable, such as updates$.pipe(take(3)). Don't subscribe to it."
        return
      }
      const subscription = result.pipe(rxjs.map(textOf)).subscribe({
        next: (text) => this.#show(labelOf(text), text, 'value'),
        complete: () => this.#show('|', 'the pipe completes', 'plain'),
        error: (error: unknown) => {
          this.#problem = `Your pipe errored. ${textOf(error)}`
          this.#show('!', textOf(error), 'bad')
        },
      })
      this.#subscription.add(subscription)
    } catch (error) {
      const fault = error instanceof SyntaxError ? 'is not a valid JavaScript expression' : 'threw an error'
      this.#problem = `The code ${fault}. ${textOf(error)}`
    }
  }

  #show(label: string, text: string, tone: Marble['tone']): void {
    this.#marbles.push({ atMs: this.scheduler.now(), label, text, tone })
  }
}

/**
 * Copies a value for the visitor's code. The diagrams and nodes share the original, so a typo such as `=` for `===`
 * must not be able to mutate it.
 */
const copyOf = (value: Emission['value']): unknown =>
  value instanceof Map
    ? new Map([...(value as Map<string, unknown>)].map(([name, entry]) => [name, Object.freeze(entry)]))
    : structuredClone(value)

const evaluate = (code: string, scope: Record<string, unknown>): unknown => {
  const names = Object.keys(scope).filter((name) => name !== 'default')
  const expression = code.trim().replace(/;$/, '') || 'undefined'
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the visitor has typed this code; no link can carry any
  const compiled = new Function(...names, `'use strict'; return (${expression}\n)`) as (...values: unknown[]) => unknown
  return compiled(...names.map((name) => scope[name]))
}

/** Returns a label that fits in a marble: a number of up to two digits, a word's first letter, or a dot. */
const labelOf = (text: string): string => /^\d{1,2}$|^\p{L}/u.exec(text)?.[0] ?? '•'

const textOf = (value: unknown): string => {
  try {
    return (isData(value) ? JSON.stringify(value, asJson) : String(value)).slice(0, maxTextLength)
  } catch {
    return 'an unserializable value'
  }
}

const isData = (value: unknown): boolean => typeof value === 'object' && !(value instanceof Error)

const asJson = (_key: string, value: unknown): unknown => {
  if (typeof value === 'bigint') return String(value)
  if (value instanceof Map) return Object.fromEntries(value as Map<string, unknown>)
  return value instanceof Set ? [...value] : value
}
