/**
 * The identity row, written by the first node, ties a store to its cluster. See docs/internals/protocol.md for the
 * format.
 */
import * as t from 'io-ts'
import {
  catchError,
  defer,
  EMPTY,
  endWith,
  exhaustMap,
  filter,
  ignoreElements,
  interval,
  map,
  type Observable,
  of,
  repeat,
  share,
  Subject,
  switchMap,
  take,
  takeUntil,
  tap,
  throwError,
  throwIfEmpty,
} from 'rxjs'
import { parseJson } from '../../lib/pure/json.js'
import { perform } from '../../lib/pure/operators.js'
import type { Gossip, Namespace } from '../../gossip/index.js'
import { ConfigError } from '../../lib/errors.js'
import { Format, versionOf } from '../../gossip/for-features.js'
import { randomId } from '../../lib/random.js'
import { show } from '../../lib/show.js'
import type { GuardedStore } from './guarded-store.js'
import { RowRefusedError, type StoreOptions } from './store.js'
import { versionAfter } from './versions.js'

export const identityFormat = new Format('store-identity', 1)
export const identityType = 'grapevine-rx:store'
const rowId = 'identity'

const recheckMs = 60_000
const maxConflicts = 8

const identityCodec = t.type({
  format: t.literal(identityFormat.version),
  storeId: t.string,
  /** The name of the cluster that owns the store. */
  cluster: t.string,
  /** Whether an earlier save of this identity has succeeded. A row that is merely visible may still be lost in a failover. */
  isDurable: t.boolean,
})

type Identity = t.TypeOf<typeof identityCodec>

/** The identity row as loaded from the store. `version` is 0 if the row doesn't exist. */
interface IdentityRow {
  readonly version: number
  readonly identity: Identity | undefined
}

/** Whether a node may use a store. The verdict is final for the node's lifetime. */
export type IdentityVerdict =
  { readonly kind: 'accepted'; readonly storeId: string } | { readonly kind: 'refused'; readonly error: ConfigError }

/**
 * Subscribes to `work$` once the identity check has accepted the store. If the store is rejected, fails with the
 * check's error instead.
 */
export const ifAccepted$ = <T>(verdict$: Observable<IdentityVerdict>, work$: Observable<T>): Observable<T> =>
  verdict$.pipe(switchMap((verdict) => (verdict.kind === 'accepted' ? work$ : throwError(() => verdict.error))))

/**
 * Sets up a store for one node, checks that it belongs to the node's cluster, and reports any later change to the
 * store's identity.
 */
export class IdentityCheck {
  /** `undefined` until an attempt has succeeded. */
  verdict: IdentityVerdict | undefined
  readonly #node: Namespace
  readonly #stopped$: Observable<unknown>
  readonly #attempt$: Observable<IdentityVerdict>
  readonly #settled = new Subject<IdentityVerdict>()

  /** Emits the verdict just before `verdict$` does. Subscribing doesn't start a check or replay an earlier verdict. */
  readonly settled$ = this.#settled.asObservable()

  /** Emits the verdict, or errors if the store fails. Concurrent subscribers share one attempt. */
  readonly verdict$ = defer(() => (this.verdict === undefined ? this.#attempt$ : of(this.verdict)))

  constructor(
    gossip: Gossip,
    private readonly store: GuardedStore,
    private readonly options: StoreOptions,
  ) {
    this.#node = gossip.namespace('storage')
    this.#stopped$ = gossip.status$.pipe(ignoreElements(), endWith(undefined))
    this.#attempt$ = store.setUp$().pipe(
      switchMap(() => this.#storeId$()),
      map((storeId): IdentityVerdict => ({ kind: 'accepted', storeId })),
      catchError(refusalOrFailure$),
      tap((verdict) => this.#settle(verdict)),
      takeUntil(this.#stopped$),
      throwIfEmpty(() => new Error('the node has stopped')),
      // Keep going if a caller times out. An attempt takes several store calls, so on a slow store it might never
      // finish if every timeout restarted it.
      share({ resetOnRefCountZero: false }),
    )
  }

  #storeId$(): Observable<string> {
    return this.#load$().pipe(
      switchMap(({ version, identity: stored }) => {
        const identity = this.#identityAfter(stored)
        return identity.isDurable ? of(identity.storeId) : this.#commit$(identity, version)
      }),
      repeat(maxConflicts),
      throwIfEmpty(() => new Error('its identity row is locked, or other processes keep changing it')),
      take(1),
    )
  }

  /** @throws `ConfigError` if the store belongs to another cluster. */
  #identityAfter(stored: Identity | undefined): Identity {
    const { cluster } = this.#node
    const { shareWith, adoptFrom } = this.options
    if (stored !== undefined && [cluster, shareWith].includes(stored.cluster)) return stored
    if (stored !== undefined && stored.cluster !== adoptFrom) throw otherClusterError(stored.cluster, cluster)
    // An adopted store gets a new id, because it may be a copy of a database that's still in use. If both had the same
    // id, nodes would mistake them for the same store.
    return { format: identityFormat.version, storeId: randomId(8), cluster: shareWith ?? cluster, isDurable: false }
  }

  /**
   * Saves the identity and emits the store id, or completes without emitting on a conflict. We only know that the row
   * is durable once that save succeeds, so setting `isDurable` takes a second save. Later nodes that see the flag don't
   * have to save the row themselves.
   */
  #commit$(identity: Identity, expectedVersion: number): Observable<string> {
    const version = versionAfter(expectedVersion, this.#node)
    return this.#save$(identity, expectedVersion, version).pipe(
      filter((saved) => saved.has(rowId)),
      switchMap(() => this.#save$({ ...identity, isDurable: true }, version, versionAfter(version, this.#node))),
      map(() => identity.storeId),
    )
  }

  #save$(identity: Identity, expectedVersion: number, version: number): Observable<ReadonlySet<string>> {
    const state = JSON.stringify(identity)
    return this.store.save$(identityType, [{ id: rowId, expectedVersion, version, state, meta: '{}' }])
  }

  #load$(): Observable<IdentityRow> {
    return this.store.load$(identityType, [rowId]).pipe(
      map(({ rows }) => {
        const { version = 0, state = null } = rows.get(rowId) ?? {}
        return { version, identity: state === null ? undefined : decodeIdentity(state) }
      }),
    )
  }

  #settle(verdict: IdentityVerdict): void {
    this.verdict = verdict
    if (verdict.kind === 'refused') this.#node.report({ kind: 'store-mismatch', message: verdict.error.message })
    else this.#reportChanges$(verdict.storeId).pipe(takeUntil(this.#stopped$)).subscribe()
    this.#settled.next(verdict)
  }

  #reportChanges$(storeId: string): Observable<never> {
    return interval(recheckMs, this.#node.scheduler).pipe(
      // Ignore errors here, because the features already report outages.
      exhaustMap(() => this.#load$().pipe(catchError(() => EMPTY))),
      filter(({ identity }) => identity?.storeId !== storeId),
      perform(({ identity }) => this.#node.report({ kind: 'store-mismatch', message: explainChange(identity) })),
    )
  }
}

const refusalOrFailure$ = (error: unknown): Observable<IdentityVerdict> => {
  if (error instanceof ConfigError) return of({ kind: 'refused', error })
  if (!(error instanceof RowRefusedError)) return throwError(() => error as Error)
  const message = `the database rejected the store's identity row: ${error.message}; keep the table's primary key, and remove any constraints you added`
  return of({ kind: 'refused', error: new ConfigError(message, { cause: error }) })
}

const decodeIdentity = (state: string): Identity => {
  const json = parseJson(state)
  if (identityCodec.is(json)) return json
  const subject = `the store's identity row (type "${identityType}", id "${rowId}")`
  const consequence = 'this node cannot use the store'
  throw new ConfigError(identityFormat.explain({ subject, version: versionOf(json), consequence }))
}

const otherClusterError = (owner: string, cluster: string): ConfigError =>
  new ConfigError(
    `the store belongs to cluster ${show(owner)}, so cluster ${show(cluster)} cannot use it; ` +
      'use a different database or "schema", or give the store one of these options: ' +
      `adoptFrom: ${show(owner)} for a renamed cluster or a copied database, or shareWith: ${show(owner)} to share all rows`,
  )

const explainChange = (identity: Identity | undefined): string => {
  const change = identity === undefined ? 'lost its id' : `a new id from cluster ${show(identity.cluster)}`
  return `the store has ${change}: it was emptied, replaced or adopted while this node was running; check the database, then stop all processes that have used the old id`
}
