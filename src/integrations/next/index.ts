/**
 * Lets several instances of a Next.js application revalidate their caches together.
 *
 * @see docs/next.md
 * @module
 */
import { createGossip, type Diagnostic, type Gossip, type GossipOptions } from '../../index.js'
import { type Revalidation, SharedTags } from './shared-tags.js'
import { messageOf } from '../../lib/show.js'

/** The method of a Next.js cache handler that `shareTags` needs. */
export interface TagHandler {
  updateTags(tags: string[], durations?: { expire?: number }): Promise<void>
}

/** Next.js may load the file of the cache handler several times in one process: all share one node. */
const nodeKey = Symbol.for('grapevine-rx/next')
const shared = globalThis as { [nodeKey]?: SharedTags | undefined }

/**
 * Wraps a cache handler of Next.js 16, so that `revalidateTag` and `updateTag` on one instance reach the caches of all instances. Only
 * tags travel, not cache entries. During `next build` nothing is started.
 *
 * @example
 * // cache-handler.mjs, named in next.config as `cacheHandlers: { default: require.resolve('./cache-handler.mjs') }`
 * import { createDefaultCacheHandler } from 'next/dist/server/lib/cache-handlers/default.js'
 * import { shareTags } from 'grapevine-rx/next'
 *
 * export default shareTags(createDefaultCacheHandler(50 * 1024 * 1024), { cluster: 'shop', port: 9000, seeds: ['shop:9000'] })
 */
export const shareTags = <H extends TagHandler>(handler: H, options: GossipOptions): H => {
  if (process.env['NEXT_PHASE'] === 'phase-production-build') return handler
  const sharedTags = (shared[nodeKey] ??= new SharedTags(startNode(options)))
  sharedTags.received$.subscribe((revalidation) => void revalidate(handler, revalidation))
  const updateTags: TagHandler['updateTags'] = (tags, durations) => {
    for (const tag of tags) {
      try {
        sharedTags.publish(tag, durations)
      } catch (cause) {
        warn(`the revalidation of ${tag} stays on this instance: ${messageOf(cause)}`)
      }
    }
    return handler.updateTags(tags, durations)
  }
  return new Proxy(handler, {
    get: (target, name) => {
      if (name === 'updateTags') return updateTags
      const member: unknown = Reflect.get(target, name)
      return typeof member === 'function' ? (member.bind(target) as unknown) : member
    },
  })
}

const warn = (message: string): void => process.emitWarning(message, 'GrapevineWarning')

const revalidate = async (handler: TagHandler, { tag, durations }: Revalidation): Promise<void> => {
  try {
    await handler.updateTags([tag], durations)
  } catch (cause) {
    warn(`cannot revalidate ${tag}: ${messageOf(cause)}`)
  }
}

const startNode = (options: GossipOptions): Gossip => {
  const gossip = createGossip(options)
  gossip.diagnostics$.subscribe(({ severity, message }: Diagnostic) => {
    if (severity !== 'info') warn(message)
  })
  gossip.start().catch((cause: unknown) => {
    warn(`revalidated tags are not shared: ${messageOf(cause)}`)
  })
  return gossip
}
