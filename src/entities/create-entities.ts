import type { Gossip } from '../index.js'
import { checkNode, checkValue, textLike } from '../lib/arguments.js'
import { EntityNode } from './entity-node.js'
import { checkId } from './runtime/commands.js'
import { nameOf, ownerIn, shardOf } from './cluster/replica-set.js'
import { type AnyOptions, type Settings, settingsOf } from './settings.js'
import type { Commands, Entities, EntitiesOptions } from './types.js'

/**
 * Entities of one type. Create them on each node that holds or uses them, with the same options.
 *
 * **Entities without a `store` are experimental** until they have a record in production. Give a `store` to state that you cannot
 * afford to lose.
 *
 * @param type 1 to 64 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has this type already.
 * @see docs/guides/entities.md
 * @example
 * const counters = createEntities(gossip, 'counter', {
 *   initial: 0,
 *   commands: { add: (count, by: number) => ({ state: count + by, reply: count + by }) },
 * })
 * const count = await counters.dispatch('visits', 'add', 1)
 */
export function createEntities<S, C extends Commands<S>>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, C>,
): Entities<S, C> {
  checkNode('createEntities', gossip)
  checkValue('the type of entities', type, textLike('1 to 64 letters, digits, "_", "." or "-"', /^[\w.-]{1,64}$/))
  return open(gossip, type, settingsOf(options as AnyOptions))
}

/**
 * Entities for the counters of a rate limit, which prefer a loss to a wait. Where a majority has failed, they go on at once from the
 * newest copy. They report no diagnostics about losses or waits.
 */
export const createLossyEntities: typeof createEntities = (gossip, type, options) =>
  open(gossip, type, { ...settingsOf(options as AnyOptions), isLossy: true })

const open = <S, C>(gossip: Gossip, type: string, settings: Settings): Entities<S, C> => {
  const node = new EntityNode(gossip, type, settings)
  const { context, dispatcher, reader, closed$ } = node
  const close = (): Promise<void> => {
    node.close()
    return closed$.forEach(() => undefined)
  }
  const entities: Entities<unknown, Commands<unknown>> = {
    dispatch: (id, name, input) => dispatcher.dispatch(id, name, input),
    read: (id) => reader.read(id),
    state$: (id) => reader.state$(id),
    ids: () => reader.ids(),
    owner: (id) => {
      checkId(id, 'the look-up of the owner')
      const owner = ownerIn(context.placement.replicaSetOf(shardOf(id)))
      return owner === undefined ? undefined : nameOf(owner)
    },
    ready: () => node.ready(),
    close,
    [Symbol.asyncDispose]: close,
  }
  return entities as Entities<S, C>
}
