import * as fc from 'fast-check'

export const startHooks = ['onModuleInit', 'onApplicationBootstrap'] as const
export const closeHooks = ['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown'] as const
export type Hook = (typeof startHooks | typeof closeHooks)[number]

/** `parent` picks the root or an earlier ordinary module, which then imports this one. */
const part = <const K extends string>(kind: K) =>
  fc.record({ kind: fc.constant(kind), parent: fc.nat(3), isGlobal: fc.boolean(), injectsNode: fc.boolean() })

/** Describes an application for the scenario `brokenPromises`. */
export const anApplication = fc.record({
  kind: fc.constantFrom('standalone', 'http', 'microservice', 'hybrid', 'testing'),
  parts: fc
    .tuple(fc.array(part('ordinary'), { maxLength: 4 }), part('node'), part('emitter'), part('cqrs'))
    .map((parts) => parts.flat())
    .chain((parts) => fc.shuffledSubarray(parts, { minLength: parts.length })),
  /** Whether the node's options come from a global module, if there is one. */
  injectsOptions: fc.boolean(),
  initsTwice: fc.boolean(),
  /** What a peer does during each startup hook. After it has left, it restarts instead. */
  changes: fc.array(fc.constantFrom('set', 'delete', 'leave'), { maxLength: 6 }),
  /** Happens in the `nth` module to run the hook. Only a startup hook can close the application. */
  accident: fc.option(
    fc.record({
      what: fc.constantFrom('close', 'throw'),
      hook: fc.constantFrom(...startHooks, ...closeHooks),
      nth: fc.nat(2),
    }),
    { freq: 2, nil: null },
  ),
})

export type Application = typeof anApplication extends fc.Arbitrary<infer T> ? T : never
