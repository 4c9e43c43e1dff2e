import {
  catchError,
  combineLatest,
  defer,
  filter,
  firstValueFrom,
  map,
  merge,
  type Observable,
  takeUntil,
  throwIfEmpty,
  timeout,
} from 'rxjs'
import { isCodec, type TypeOf } from '../api/schema.js'
import { expiresInMs } from '../api/own-values.js'
import {
  type AnyValues,
  type Gossip,
  GossipError,
  type InputsOf,
  LifecycleError,
  type Schema,
  ValueError,
  type ValuesOf,
} from '../index.js'
import { aText, checkNode, checkOptions, checkValue, numberIn, textLike, where } from '../lib/arguments.js'
import { messageOf, show } from '../lib/show.js'
import type { Holder } from './holders.js'
import { Replica } from './replica.js'
import type { ReplicatedOptions, SharedMap, SharedMapOptions } from './types.js'
import { Values } from './values.js'

/** `replicated` could not confirm the writes. They are not undone, and may still spread. */
export class ReplicationError extends GossipError {
  readonly code = 'REPLICATION'
}

/**
 * Creates this node's copy of a map that all nodes share. Only nodes that call this function with the same name keep the map alive.
 * It does not start the node. The map takes writes before the start, and closes with the node.
 *
 * @param name Tells the maps of a cluster apart. 1 to 64 characters, without a slash.
 * @throws `ConfigError` if the name or an option is invalid or the file cannot be read, `LifecycleError` if this node has that map already or has stopped.
 * @example
 * const flags = createSharedMap(gossip, 'flags', { schema: { beta: z.boolean() } })
 * await gossip.start()
 * await flags.ready()
 * flags.set('beta', true)
 * await flags.replicated()
 */
export function createSharedMap<S extends Schema>(
  gossip: Gossip,
  name: string,
  options: SharedMapOptions & { readonly schema: S },
): SharedMap<ValuesOf<S>, InputsOf<S>>
/**
 * Creates a map with any keys, and one validator for all values.
 *
 * @example const limits = createSharedMap(gossip, 'limits', { schema: z.number() })
 */
export function createSharedMap<S extends Schema[string]>(
  gossip: Gossip,
  name: string,
  options: SharedMapOptions & { readonly schema: S },
): SharedMap<Record<string, TypeOf<S, 'output'>>, Record<string, TypeOf<S, 'input'>>>
/**
 * Creates a map without a schema. The type argument only informs the compiler: nothing checks the values that peers write.
 *
 * @example const limits = createSharedMap<Record<string, number>>(gossip, 'limits')
 */
export function createSharedMap<V extends object = AnyValues>(
  gossip: Gossip,
  name: string,
  options?: SharedMapOptions,
): SharedMap<V>
export function createSharedMap(gossip: Gossip, name: string, options: SharedMapOptions = {}): SharedMap {
  checkNode('createSharedMap', gossip)
  checkValue('the name of a shared map', name, aName)
  checkOptions('createSharedMap', options, optionRules)
  const replica = new Replica(gossip, name, options)
  const values = new Values(name, replica, options.schema)
  const { space, ownWrites, file } = replica

  /** Rejects when the map closes. */
  const first = <T>(source$: Observable<T>): Promise<T> => {
    const closed = (): Error => gossip.status.reason ?? new LifecycleError(`the shared map "${name}" has closed`)
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- `throwIfEmpty` handles the empty stream
    return firstValueFrom(source$.pipe(takeUntil(replica.closed$), throwIfEmpty(closed)))
  }

  const replicated = async ({ peers, timeoutMs = 10_000 }: ReplicatedOptions = {}): Promise<number> => {
    if (!Number.isInteger(peers ?? 0) || (peers ?? 0) < 0 || !(timeoutMs > 0 && timeoutMs < 2 ** 31)) {
      throw new ValueError(
        `"peers" must be an integer from 0 on and "timeoutMs" positive, not ${show({ peers, timeoutMs })}`,
      )
    }
    const fail = (reason: string, cause?: unknown): never => {
      throw new ReplicationError(`the writes to the shared map "${name}" are not safe yet: ${reason}`, { cause })
    }
    const { count } = ownWrites
    const tally = () => {
      const holders = [...replica.holders.values()]
      const silent = holders.filter((holder) => !ownWrites.isConfirmedBy(holder, count)).map((holder) => holder.name)
      const stays = (holder: Holder): boolean => gossip.peers.get(holder.name)?.isDraining !== true
      return {
        silent,
        confirmed: holders.filter((holder) => ownWrites.isConfirmedBy(holder, count) && stays(holder)).length,
      }
    }
    const confirmed$ = merge(replica.progress$, replica.isCurrent$).pipe(
      map(tally),
      filter(({ silent, confirmed }) =>
        peers === undefined ? silent.length === 0 && replica.isCurrent : confirmed >= peers,
      ),
    )
    const saved$ = defer(async () => file?.save()).pipe(
      catchError((cause: unknown) => fail(`cannot save ${options.file}: ${messageOf(cause)}`, cause)),
    )
    const timedOut = (): never => {
      const { silent, confirmed } = tally()
      const reasons = [
        `${confirmed} of ${peers ?? confirmed + silent.length} peers hold them after ${timeoutMs} ms`,
        silent.length > 0 && `no confirmation from ${silent.slice(0, 3).join(', ')}`,
        !replica.isCurrent && 'the map is not ready',
        file?.isSaved === false && 'the file is not saved',
      ]
      return fail(reasons.filter(Boolean).join('; '))
    }
    const safe$ = combineLatest([confirmed$, saved$]).pipe(
      timeout({ first: timeoutMs, scheduler: space.scheduler, with: timedOut }),
    )
    const [{ confirmed }] = await first(safe$)
    return confirmed
  }

  return {
    ready: async () => {
      await first(replica.isCurrent$.pipe(filter(Boolean)))
    },
    get isReady() {
      return values.isReady
    },
    set: (key, value, expiry) => {
      const { wallMs } = space.clock()
      const codec = values.codecOf(key)
      const encoded = replica.orRefuse(key, () => {
        const json = codec.encode(value)
        if (json === undefined) throw new Error('the value is undefined; call delete to remove a key')
        return json
      })
      replica.write(key, { value: encoded, expiresAt: wallMs + expiresInMs(key, expiry, wallMs) })
    },
    delete: (key) => {
      values.codecOf(key)
      replica.write(key, {})
    },
    replicated,
    get: (key) => values.get(key),
    entries: () => new Map(values.entries()),
    keys: () => values.keys(),
    value$: (key) => values.value$(key),
    entries$: values.entries$,
    changes$: values.changes$,
    close: () => replica.close(),
    [Symbol.asyncDispose]: () => replica.close(),
  }
}

const aName = textLike('1 to 64 characters without "/"', /^[^/]{1,64}$/)

const optionRules = {
  schema: where(
    'a validator, like z.number(), or an object with a validator for each key',
    (schema) =>
      isCodec(schema) || (typeof schema === 'object' && schema !== null && Object.values(schema).every(isCodec)),
  ),
  file: aText,
  maxMapBytes: numberIn(1),
}
