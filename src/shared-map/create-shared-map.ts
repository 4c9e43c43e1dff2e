import {
  combineLatest,
  filter,
  firstValueFrom,
  map,
  merge,
  type Observable,
  Subject,
  takeUntil,
  throwIfEmpty,
  timeout,
} from 'rxjs'
import { pollWhile$ } from '../lib/polling.js'
import { isCodec } from '../api/options/schema.js'
import { expiresInMs } from '../api/own-values.js'
import {
  type AnyValues,
  ConfigError,
  GossipError,
  LifecycleError,
  type Namespace,
  type PeerName,
  type Schema,
  ValueError,
  type ValuesOf,
} from '../index.js'
import { checkNode, checkOptionNames } from '../lib/arguments.js'
import { messageOf, show } from '../lib/show.js'
import { MapFile } from './map-file.js'
import { keys } from './publication.js'
import { MapCopy } from './map-copy.js'
import type { AnyGossip, ReplicatedOptions, SharedMap, SharedMapOptions } from './types.js'
import { Values } from './values.js'

/** `replicated` could not confirm the writes. They are not undone, and may still spread. */
export class ReplicationError extends GossipError {
  readonly code = 'REPLICATION'
}

/**
 * Creates this node's copy of a map that all nodes share. Only nodes that call this function with the same name keep the map alive.
 * The map works before the node has started, and ends with the node.
 *
 * @param name Tells the maps of a cluster apart. Not empty, and without a slash.
 * @throws `ConfigError` if the name or an option is invalid, if this node has a map of that name already, or if the file cannot be read.
 * @example
 * const flags = createSharedMap(gossip, 'flags', { schema: { beta: z.boolean() } })
 * await gossip.start()
 * await flags.ready()
 * flags.set('beta', true)
 * await flags.replicated()
 */
export function createSharedMap<S extends Schema>(
  gossip: AnyGossip,
  name: string,
  options: SharedMapOptions & { readonly schema: S },
): SharedMap<ValuesOf<S>>
/**
 * Creates a map with any keys, and one validator for all values.
 *
 * @example const limits = createSharedMap(gossip, 'limits', { schema: z.number() })
 */
export function createSharedMap<S extends Schema[string]>(
  gossip: AnyGossip,
  name: string,
  options: SharedMapOptions & { readonly schema: S },
): SharedMap<Record<string, ValuesOf<{ readonly value: S }>['value']>>
/**
 * Creates a map without a schema. The type argument only informs the compiler: nothing checks the values that peers write.
 *
 * @example const limits = createSharedMap<Record<string, number>>(gossip, 'limits')
 */
export function createSharedMap<V extends object = AnyValues>(
  gossip: AnyGossip,
  name: string,
  options?: SharedMapOptions,
): SharedMap<V>
export function createSharedMap(gossip: AnyGossip, name: string, options: SharedMapOptions = {}): SharedMap {
  checkNode('createSharedMap', gossip)
  checkOptionNames('createSharedMap', options, ['schema', 'file'])
  const { schema, file: path } = options
  checkOptions(name, schema, path)
  const space = namespaceOf(gossip, name)
  if (space.get(keys.summary) !== undefined) {
    throw new ConfigError(`this node has a shared map "${name}" already: create it once, and pass it around`)
  }
  const stopped$ = gossip.status$.pipe(filter(({ kind }) => kind === 'stopped'))
  const values = new Values(name, space, schema)
  const progress = new Subject<void>()
  const copy: MapCopy = new MapCopy(name, gossip, space, {
    changed: (key) => {
      file?.changed()
      if (key !== undefined) values.update(key, copy.get(key))
    },
    progressed: () => progress.next(),
  })
  const file = path === undefined ? undefined : new MapFile(path, name, space, () => copy.snapshot(), stopped$)
  copy.start(file?.load())
  stopped$.subscribe(() => values.complete())
  const isHandingOver = (): boolean => {
    if (file?.isBehind === true) file.save().catch(() => undefined) // the file reports its errors
    return !copy.handOver() || file?.isBehind === true
  }
  gossip.delayLeave(`the shared map "${name}"`, pollWhile$(isHandingOver, space.scheduler), { isHandover: true })

  /** Emits now, and whenever the readiness or the holders may have changed. */
  const progress$ = merge(progress, gossip.peers$)
  /** Rejects when the node stops. */
  const first = <T>(source$: Observable<T>): Promise<T> => {
    const stopped = (): Error => gossip.status.reason ?? new LifecycleError('this node has been stopped')
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- `throwIfEmpty` handles the empty stream
    return firstValueFrom(source$.pipe(takeUntil(stopped$), throwIfEmpty(stopped)))
  }

  const replicated = async ({ peers, timeoutMs = 10_000 }: ReplicatedOptions = {}): Promise<number> => {
    if (!Number.isInteger(peers ?? 0) || (peers ?? 0) < 0 || !(timeoutMs > 0 && timeoutMs < 2 ** 31)) {
      throw new ValueError(
        `"peers" must be an integer from 0 on and "timeoutMs" positive, not ${show({ peers, timeoutMs })}`,
      )
    }
    const asked = copy.ask()
    const fail = (reason: string, cause?: unknown): never => {
      throw new ReplicationError(`the writes to the shared map "${name}" are not safe yet: ${reason}`, { cause })
    }
    const holders$ = progress$.pipe(map(() => copy.holders(asked)))
    const confirmed$ = holders$.pipe(
      filter(({ staying, acknowledged }) => acknowledged >= (peers ?? (copy.isReady ? staying : Infinity))),
    )
    const saved = Promise.resolve(file?.save()).catch((cause: unknown) =>
      fail(`cannot save ${path}: ${messageOf(cause)}`, cause),
    )
    const timedOut = (): never => {
      const { staying, acknowledged } = copy.holders(asked)
      const state = copy.isReady ? `${staying} live peers have the map` : 'the map is not ready'
      const disk = file?.isBehind === true ? ', and the file is not saved' : ''
      return fail(`${acknowledged} of ${peers ?? staying} peers hold them after ${timeoutMs} ms; ${state}${disk}`)
    }
    const safe$ = combineLatest([confirmed$, saved]).pipe(
      timeout({ first: timeoutMs, scheduler: space.scheduler, with: timedOut }),
    )
    const [{ acknowledged }] = await first(safe$)
    return acknowledged
  }

  return {
    ready: async () => {
      if (!copy.isReady) await first(progress$.pipe(filter(() => copy.isReady)))
    },
    get isReady() {
      return copy.isReady
    },
    set: (key, value, expiry) => {
      const { wallMs } = space.clock()
      const content = { value: values.encode(key, value) }
      const expiresAt = wallMs + expiresInMs(key, expiry, wallMs)
      try {
        copy.write(key, expiresAt === Infinity ? content : { ...content, expiresAt })
      } catch (error) {
        throw error instanceof ValueError && error.cause !== undefined ? values.refusal(key, error.cause) : error
      }
    },
    delete: (key) => {
      values.codecOf(key)
      copy.write(key, {})
    },
    replicated,
    get: (key) => values.get(key),
    entries: () => values.entries(),
    value$: (key) => values.value$(key),
    changes$: values.changes$,
  }
}

const namespaceOf = (gossip: AnyGossip, name: string): Namespace => gossip.namespace(`shared-map:${name}`)

/** The live peers that have created a map of this name. */
export const holdersOf = (gossip: AnyGossip, name: string): readonly PeerName[] => {
  const space = namespaceOf(gossip, name)
  return [...gossip.peers.values()]
    .filter(({ name: peer, status }) => status === 'alive' && space.value(peer, keys.summary) !== undefined)
    .map(({ name: peer }) => peer)
}

const checkOptions = (name: unknown, schema: unknown, file: unknown): void => {
  if (typeof name !== 'string' || name === '' || name.includes('/')) {
    throw new ConfigError(`the name of a shared map must be a non-empty string without "/", not ${show(name)}`)
  }
  if (file !== undefined && (typeof file !== 'string' || file === '')) {
    throw new ConfigError(`option "file" must be a path, not ${show(file)}`)
  }
  const isByKey = typeof schema === 'object' && schema !== null && Object.values(schema).every(isCodec)
  if (schema !== undefined && !isCodec(schema) && !isByKey) {
    throw new ConfigError(
      'option "schema" must be a validator, like z.number(), or an object with a validator for each key',
    )
  }
}
