import { expiresInMs, isCodec } from '../../gossip/for-features.js'
import {
  type AnyValues,
  type Gossip,
  type InputsOf,
  type Schema,
  type TypeOf,
  ValueError,
  type ValuesOf,
} from '../../gossip/index.js'
import { show } from '../../lib/show.js'
import {
  aFlag,
  aString,
  checkNode,
  checkOptions,
  checkValue,
  numberIn,
  stringLike,
  schemaWhere,
} from '../../lib/arguments.js'
import { ConfigError } from '../../lib/errors.js'
import { aStore, StoreClient } from '../storage/for-features.js'
import { Codecs, isSchemaByKey } from './codecs.js'
import { MapReplica } from './replica.js'
import { replicated$ } from './replicated.js'
import type { SharedMap, SharedMapOptions } from './types.js'
import { Values } from './values.js'

/**
 * Creates this node's replica of a map that all nodes share. The nodes that call this function with the same name form its replica
 * set. It does not start the node. The map accepts writes before the start, and closes with the node.
 *
 * @param name Tells the maps of a cluster apart. 1 to 64 characters, without a slash.
 * @throws `ConfigError` if the node is an observer, the name or an option is invalid, or the file cannot be read.
 *   `LifecycleError` if this node has that map already or has stopped.
 * @see docs/guides/shared-map.md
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
  const { store, file } = options
  if (store !== undefined && file !== undefined)
    throw new ConfigError('the options "file" and "store" of createSharedMap exclude each other: remove "file"')
  const codecs = new Codecs(name, options.schema)
  const storeClient = store && new StoreClient(gossip, store, `the shared map "${name}"`)
  const replica = new MapReplica(gossip, name, { ...options, storeClient, syncsWithStore: true })
  const values = new Values(replica, codecs)
  replica.storeGuard.start() // a store may answer at once, and `values` must see each entry
  if (options.delaysReady !== false) replica.gateReadiness(`the shared map ${name}`)

  return {
    ready: async () => {
      await replica.firstOf(replica.ready$)
    },
    get isReady() {
      return values.isReady
    },
    set: (key, value, expiry) => {
      const { wallMs } = replica.namespace.clock()
      const json = codecs.encode(key, value)
      const inMs = expiresInMs(key, expiry, wallMs)
      // Unlike a key of a node, this one has many writers. A late write would end the value of another.
      if (inMs === 0)
        throw new ValueError(`cannot set ${show(key)}: its expiry has passed; call delete to remove a key`)
      replica.write(key, json, wallMs + inMs)
    },
    delete: (key) => {
      codecs.checkKey(key)
      replica.delete(key)
    },
    replicated: async (options = {}) => replica.firstOf(replicated$(replica, options)),
    get: (key) => values.get(key),
    entries: () => new Map(Array.from(values.visible(), ({ key, value }) => [key, value])),
    *keys() {
      for (const { key } of values.visible()) yield key
    },
    value$: (key) => values.value$(key),
    entries$: values.entries$,
    changes$: values.changes$,
    close: () => replica.close(),
    [Symbol.asyncDispose]: () => replica.close(),
  }
}

const aName = stringLike('1 to 64 characters without "/"', /^[^/]{1,64}$/)

const optionRules = {
  schema: schemaWhere(
    'a validator, like z.number(), or an object with a validator for each key',
    (schema) => isCodec(schema) || isSchemaByKey(schema),
  ),
  store: aStore,
  file: aString,
  maxMapBytes: numberIn(1),
  delaysReady: aFlag,
}
