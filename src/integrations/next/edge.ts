/**
 * `grapevine-rx/next` in the edge runtime, which has no sockets. Next.js bundles the cache handler into each edge route.
 *
 * @module
 */

/** Returns a promise that resolves to the unchanged handler. */
export const shareTags = <H>(handler: H): Promise<H> => Promise.resolve(handler)
