import { defer } from 'rxjs'
import { type Gossip, LifecycleError } from '../../gossip/index.js'
import { checkNode, checkValue, stringLike } from '../../lib/arguments.js'
import { delayReadyIfStarting } from '../common/readiness.js'
import type { EntitiesOptions } from './checked-options.js'
import { EntityNode } from './entity-node.js'
import { checkId } from './runtime/commands.js'
import { nameOf } from './cluster/process.js'
import { type AnyOptions, settingsOf } from './settings.js'
import type { Commands, Entities, NoSchema } from './types.js'

/**
 * Creates the entities of one type. Call it on each node that hosts or uses them, with the same options.
 *
 * Pass no type arguments. TypeScript infers them all, the type of the state from `initial`: write `initial: { … } as Order`.
 *
 * @param type 1 to 64 letters, digits, `_`, `.` or `-`.
 * @throws `ConfigError` for an invalid option; `LifecycleError` if the node has stopped, or has this type already.
 * @see docs/guides/entities.md
 * @example
 * const counters = createEntities(gossip, 'counter', {
 *   store: sqliteStore('counters.db'),
 *   initial: 0,
 *   commands: { add: (count, by: number) => ({ state: count + by, reply: count + by }) },
 * })
 * const count = await counters.dispatch('visits', 'add', 1)
 * @experimental
 */
export function createEntities<S, C extends Commands<S, V>, V = NoSchema>(
  gossip: Gossip,
  type: string,
  options: EntitiesOptions<S, C, V>,
): Entities<S, C, V> {
  checkNode('createEntities', gossip)
  checkValue('the type of entities', type, stringLike('1 to 64 letters, digits, "_", "." or "-"', /^[\w.-]{1,64}$/))
  const entities = publicPartOf<S, C, V>(new EntityNode(gossip, type, settingsOf(options as AnyOptions)))
  if (options.delaysReady !== false)
    delayReadyIfStarting(
      gossip,
      `the entities ${type}`,
      defer(() => entities.ready().catch(ignoreClosing)),
    )
  return entities
}

/** Closed entities must not keep their node from becoming ready. */
const ignoreClosing = (error: unknown): void => {
  if (!(error instanceof LifecycleError)) throw error
}

const publicPartOf = <S, C, V>(node: EntityNode): Entities<S, C, V> => {
  const { context, dispatcher, reader, deadLetters, closed$ } = node
  const close = (): Promise<void> => {
    node.close()
    return closed$.forEach(() => undefined)
  }
  const entities: Omit<Entities<unknown, Commands<unknown>>, 'dispatch'> & Pick<typeof dispatcher, 'dispatch'> = {
    dispatch: (id, name, input, options) => dispatcher.dispatch(id, name, input, options),
    read: (id) => reader.read(id),
    state$: (id) => reader.state$(id),
    ids: () => reader.ids(),
    deadLetters: {
      list: () => deadLetters.list(),
      retry: (key) => deadLetters.retry(key),
      discard: (key) => deadLetters.discard(key),
    },
    owner: (id) => {
      checkId(id, 'the look-up of the owner')
      const owner = context.placement.ownerOf(id)
      return owner === undefined ? undefined : nameOf(owner)
    },
    ready: () => node.ready(),
    close,
    [Symbol.asyncDispose]: close,
  }
  return entities as Entities<S, C, V>
}
