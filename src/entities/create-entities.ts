import { takeUntil } from 'rxjs'
import type { Schema, TypeOf } from '../api/schema.js'
import type { Gossip } from '../index.js'
import { checkNode, checkValue, textLike } from '../lib/arguments.js'
import { statesOf$ } from './caller/states.js'
import { EntityNode } from './entity-node.js'
import { nameOf, ownerIn, shardOf } from './protocol/teams.js'
import { type AnyOptions, type Settings, settingsOf } from './settings.js'
import type { Entities, EntitiesOptions } from './types.js'

/**
 * Entities of one type. Create them on each node that holds or uses them, with the same options.
 *
 * @param type 1 to 64 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has this type already.
 * @see docs/guides/entities.md
 * @example
 * const counters = createEntities(gossip, 'counter', {
 *   initial: 0,
 *   reduce: (count, by: number) => ({ state: count + by, reply: count + by }),
 * })
 * const count = await counters.dispatch('visits', 1)
 */
export function createEntities<S, E extends Schema[string], R = void>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, TypeOf<E, 'output'>, R> & { readonly schema: E },
): Entities<S, TypeOf<E, 'input'>, R>
/** Without a schema, the reducer gives the type of the commands. */
export function createEntities<S, C, R = void>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, C, R>,
): Entities<S, C, R>
export function createEntities(gossip: Gossip, type: string, options: AnyOptions): Entities<unknown, unknown, unknown> {
  checkNode('createEntities', gossip)
  checkValue('the type of entities', type, textLike('1 to 64 letters, digits, "_", "." or "-"', /^[\w.-]{1,64}$/))
  return open(gossip, type, settingsOf(options))
}

/**
 * Entities for the counters of a rate limit, which prefer a loss to a wait. Where a majority has failed, they go on at once from the
 * newest copy. They report no diagnostics.
 */
export const createLossyEntities = <S, C, R>(gossip: Gossip, type: string, options: EntitiesOptions<S, C, R>) =>
  open(gossip, type, { ...settingsOf(options as AnyOptions), isLossy: true }) as Entities<S, C, R>

const open = (gossip: Gossip, type: string, settings: Settings): Entities<unknown, unknown, unknown> => {
  const node = new EntityNode(gossip, type, settings)
  const { context, dispatcher, closed$ } = node
  const close = (): Promise<void> => {
    node.close()
    return closed$.forEach(() => undefined)
  }
  return {
    dispatch: (id, command) => dispatcher.dispatch(id, command),
    state$: (id) => statesOf$(id, context).pipe(takeUntil(closed$)),
    owner: (id) => {
      const owner = ownerIn(context.placement.teamOf(shardOf(id)))
      return owner === undefined ? undefined : nameOf(owner)
    },
    ready: () => node.ready(),
    close,
    [Symbol.asyncDispose]: close,
  }
}
