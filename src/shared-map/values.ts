import { defer, distinctUntilChanged, merge, type Observable, of, share, Subject, type Subscription } from 'rxjs'
import { isCodec } from '../api/options/schema.js'
import { anyValue, type ValueCodec, valueCodecOf } from '../api/options/value-codec.js'
import { LazyDeletionHeap } from '../core/lib/heap.js'
import { jsonEqual } from '../core/lib/json.js'
import { type Json, type Namespace, type Schema, UnknownKeyError, ValueError } from '../index.js'
import { KeyedSubject } from '../core/lib/keyed-subject.js'
import { messageOf, reasonOf, show } from '../lib/show.js'
import { inOrder } from '../lib/in-order.js'
import { type Entry, valueAt } from './entry.js'
import type { SharedMapChange, SharedMapOptions } from './types.js'

/** A value that the application sees. */
interface Visible {
  readonly key: string
  readonly value: Json
  readonly json: Json
  readonly expiresAt: number
}

/** Timers use the monotonic clock. So the next expiry is checked this often, in case the wall clock has jumped. */
const maxExpiryDelayMs = 10_000

/** The application's view of the entries: the values that fit the schema and have not expired, and their changes. */
export class Values {
  readonly #visible = new Map<string, Visible>()
  readonly #expiring = new LazyDeletionHeap<Visible>(
    (a, b) => a.expiresAt < b.expiresAt,
    (visible) => this.#visible.get(visible.key) === visible,
  )
  #expiryTimer: Subscription | undefined
  readonly #codecs: ValueCodec | Map<string, ValueCodec>
  readonly #changes = new Subject<SharedMapChange>()
  readonly #byKey = new KeyedSubject<Json | undefined>()
  readonly changes$ = this.#changes.pipe(inOrder(), share())

  constructor(
    private readonly name: string,
    private readonly space: Namespace,
    schema: SharedMapOptions['schema'],
  ) {
    if (schema === undefined) this.#codecs = anyValue
    else if (isValidator(schema)) this.#codecs = valueCodecOf(schema)
    else this.#codecs = new Map(Object.entries(schema).map(([key, entry]) => [key, valueCodecOf(entry)]))
    this.changes$.subscribe({
      next: ({ key, value }) => this.#byKey.next(key, value),
      complete: () => this.#byKey.complete(),
    })
  }

  /** Throws an `UnknownKeyError` unless the key may be used. */
  codecOf(key: string): ValueCodec {
    if (typeof key !== 'string') throw new UnknownKeyError(`a key must be a string, not ${show(key)}`)
    if (!(this.#codecs instanceof Map)) return this.#codecs
    const codec = this.#codecs.get(key)
    if (codec !== undefined) return codec
    const known = [...this.#codecs.keys()].map(show).join(', ')
    throw new UnknownKeyError(
      `the key ${show(key)} is not in the schema of the shared map "${this.name}" (it has ${known})`,
    )
  }

  encode(key: string, value: unknown): unknown {
    const codec = this.codecOf(key)
    try {
      const encoded = codec.encode(value)
      if (encoded === undefined) throw new Error('the value is undefined; call delete to remove a key')
      return encoded
    } catch (cause) {
      throw this.refusal(key, cause)
    }
  }

  /** The error for an invalid value. The node sees that value inside an entry, which the application does not know. */
  refusal(key: string, cause: unknown): ValueError {
    const reason = reasonOf(cause).replace(/^the value\.value/, 'the value')
    return new ValueError(`cannot set ${show(key)} in the shared map "${this.name}": ${reason}`, { cause })
  }

  get(key: string): Json | undefined {
    this.codecOf(key)
    return valueAt(this.#visible.get(key), this.space.clock().wallMs)
  }

  entries(): Map<string, Json> {
    const { wallMs } = this.space.clock()
    const current = [...this.#visible.values()].filter(({ expiresAt }) => expiresAt > wallMs)
    return new Map(current.map(({ key, value }) => [key, value]))
  }

  value$(key: string): Observable<Json | undefined> {
    this.codecOf(key)
    return defer(() => merge(this.#byKey.of$(key), of(this.get(key)))).pipe(inOrder(), distinctUntilChanged())
  }

  /** Shows the new entry of a key. */
  update(key: string, entry: Entry | undefined): void {
    const before = this.#visible.get(key)
    const json = valueAt(entry, this.space.clock().wallMs)
    const isSame = before !== undefined && json !== undefined && jsonEqual(before.json, json)
    const value = isSame ? before.value : json === undefined ? undefined : this.#decode(key, json)
    if (value === undefined || json === undefined)
      return this.#remove(key, json === entry?.value ? 'deleted' : 'expired')
    const visible = { key, value, json, expiresAt: entry?.expiresAt ?? Infinity }
    this.#visible.set(key, visible)
    if (visible.expiresAt !== Infinity) this.#expiring.push(visible)
    if (this.#expiring.peek() === visible) this.#expireLater()
    if (!isSame) this.#changes.next({ kind: 'set', key, value, previous: before?.value })
  }

  complete(): void {
    this.#expiryTimer?.unsubscribe()
    this.#changes.complete()
  }

  #remove(key: string, kind: 'deleted' | 'expired'): void {
    const previous = this.#visible.get(key)?.value
    if (this.#visible.delete(key)) this.#changes.next({ kind, key, value: undefined, previous })
  }

  #decode(key: string, json: Json): Json | undefined {
    try {
      return this.codecOf(key).decode(json) as Json
    } catch (cause) {
      const message = `this node hides ${show(key)} of the shared map "${this.name}", and keeps it for other nodes: ${messageOf(cause)}`
      this.space.report({ kind: cause instanceof UnknownKeyError ? 'unknown-key' : 'value-refused', message, key })
      return undefined
    }
  }

  #expireLater(): void {
    const { scheduler, clock } = this.space
    this.#expiryTimer?.unsubscribe()
    const first = this.#expiring.peek()
    if (first === undefined) return
    const expire = (): void => {
      const { wallMs } = clock()
      for (let due = this.#expiring.peek(); due !== undefined && due.expiresAt <= wallMs; due = this.#expiring.peek()) {
        this.#expiring.pop()
        if (this.#visible.get(due.key) === due) this.#remove(due.key, 'expired')
      }
      this.#expireLater()
    }
    this.#expiryTimer = scheduler.schedule(expire, Math.min(first.expiresAt - clock().wallMs, maxExpiryDelayMs))
  }
}

const isValidator = (schema: Schema | Schema[string]): schema is Schema[string] => isCodec(schema)
