import { isLeft } from 'fp-ts/lib/Either.js'
import type { Overrides } from '../lib/arguments.js'
import { ConfigError } from '../lib/errors.js'
import { completeEnvironment, type GossipEnvironment, misplacedPart } from './environment.js'
import { GossipInstance } from './gossip.js'
import type { GossipOptions } from './options/options.js'
import { parseOptions } from './options/parse.js'
import type { InputsOf, Schema, ValuesOf } from './schema.js'
import type { AnyValues, Gossip } from './types.js'

/**
 * Makes a node of a gossip cluster. It opens nothing before `start`.
 *
 * @param options Where the node listens, how it finds the cluster, and a schema for its values.
 * @param environment Replaces the transport, the scheduler, the clock or the random numbers.
 * @throws `ConfigError`, which names the option, or the part of the environment, and its valid values.
 * @example
 * const schema = { load: t.number }
 * const gossip = createGossip({ cluster: 'orders', host: '10.0.0.2', port: 9000, seeds: ['10.0.0.1:9000'], schema })
 * await gossip.start()
 * gossip.updates$.pipe(ofKey('load')).subscribe(({ peer, value }) => console.log(peer, value))
 * gossip.set('load', 0.3)
 */
export function createGossip<S extends Schema>(
  options: GossipOptions<S> & { readonly schema: S },
  environment?: Overrides<GossipEnvironment>,
): Gossip<ValuesOf<S>, InputsOf<S>>
/**
 * Makes a node without a schema. The type argument only informs the compiler: nothing checks the values that peers publish.
 *
 * @example const gossip = createGossip<{ load: number }>({ cluster: 'orders' })
 */
export function createGossip<V extends object = AnyValues>(
  options: GossipOptions,
  environment?: Overrides<GossipEnvironment>,
): Gossip<V>
export function createGossip<V extends object>(
  options: GossipOptions,
  environment: Overrides<GossipEnvironment> = {},
): Gossip<V> {
  const config = parseOptions(options)
  if (isLeft(config)) throw new ConfigError(misplacedPart(options) ?? config.left)
  return new GossipInstance<V>(config.right, completeEnvironment(environment))
}
