import { catchError, combineLatest, defer, filter, map, merge, type Observable, timeout } from 'rxjs'
import { expiresInMs } from '../api/own-values.js'
import { isCodec, type TypeOf } from '../api/schema.js'
import { copyJson } from '../core/lib/json.js'
import type { AnyValues, Gossip, InputsOf, Json, Schema, ValuesOf } from '../index.js'
import { aText, checkNode, checkOptions, checkValue, numberIn, textLike, where } from '../lib/arguments.js'
import { GossipError, ValueError } from '../lib/errors.js'
import { messageOf, reasonOf, show } from '../lib/show.js'
import { Replica } from './replica.js'
import { maxDepth } from './store.js'
import type { ReplicatedOptions, SharedMap, SharedMapOptions } from './types.js'
import { codecsOf, isSchemaByKey, valuesOf } from './values.js'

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
  const codecOf = codecsOf(name, options.schema)

  const encode = (key: string, value: unknown): Json => {
    const codec = codecOf(key)
    try {
      const json = codec.encode(value)
      if (json === undefined) throw new Error('the value is undefined; call delete to remove a key')
      return copyJson(json, maxDepth)
    } catch (cause) {
      throw new ValueError(`cannot set ${show(key)} in the shared map "${name}": ${reasonOf(cause)}`, { cause })
    }
  }

  return Object.assign(valuesOf(replica, codecOf), {
    ready: async () => {
      await replica.firstOf(replica.isCurrent$.pipe(filter(Boolean)))
    },
    set: (key, value, expiry) => {
      const { wallMs } = replica.space.clock()
      replica.write(key, encode(key, value), wallMs + expiresInMs(key, expiry, wallMs))
    },
    delete: (key) => {
      codecOf(key)
      replica.write(key)
    },
    replicated: async (options = {}) => replica.firstOf(replicated$(replica, options)),
    close: () => replica.close(),
    [Symbol.asyncDispose]: () => replica.close(),
  } satisfies Partial<SharedMap>)
}

/** Emits the number of peers that hold the writes so far, once these are safe. */
const replicated$ = (replica: Replica, { peers, timeoutMs = 10_000 }: ReplicatedOptions): Observable<number> => {
  if (!Number.isInteger(peers ?? 0) || (peers ?? 0) < 0 || !(timeoutMs > 0 && timeoutMs < 2 ** 31)) {
    throw new ValueError(
      `"peers" must be an integer from 0 on and "timeoutMs" positive, not ${show({ peers, timeoutMs })}`,
    )
  }
  const { gossip, name, space, holders, ownWrites, file, isCurrent } = replica
  const fail = (reason: string, cause?: unknown): never => {
    throw new ReplicationError(`the writes to the shared map "${name}" are not safe yet: ${reason}`, { cause })
  }
  const { count } = ownWrites
  const tally = () => {
    const silent = new Set(ownWrites.lacking(count).map((holder) => holder.name))
    const counts = (peer: string): boolean => !silent.has(peer) && gossip.peers.get(peer)?.isDraining !== true
    return { silent: [...silent], confirmed: [...holders.live.keys()].filter(counts).length }
  }
  const confirmed$ = merge(ownWrites.progress$, replica.isCurrent$).pipe(
    map(tally),
    filter(({ silent, confirmed }) => (peers === undefined ? silent.length === 0 && isCurrent() : confirmed >= peers)),
  )
  const saved$ = defer(async () => file?.save()).pipe(
    catchError((cause: unknown) => fail(`cannot save ${file?.path}: ${messageOf(cause)}`, cause)),
  )
  const timedOut = (): never => {
    const { silent, confirmed } = tally()
    const reasons = [
      `${confirmed} of ${peers ?? confirmed + silent.length} peers hold them after ${timeoutMs} ms`,
      silent.length > 0 && `no confirmation from ${silent.slice(0, 3).join(', ')}`,
      !isCurrent() && 'the map is not ready',
      file?.isSaved === false && 'the file is not saved',
    ]
    return fail(reasons.filter(Boolean).join('; '))
  }
  return combineLatest([confirmed$, saved$]).pipe(
    map(([{ confirmed }]) => confirmed),
    timeout({ first: timeoutMs, scheduler: space.scheduler, with: timedOut }),
  )
}

const aName = textLike('1 to 64 characters without "/"', /^[^/]{1,64}$/)

const optionRules = {
  schema: where(
    'a validator, like z.number(), or an object with a validator for each key',
    (schema) => isCodec(schema) || isSchemaByKey(schema),
  ),
  file: aText,
  maxMapBytes: numberIn(1),
}
