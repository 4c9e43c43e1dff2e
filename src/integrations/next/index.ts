/**
 * Lets several instances of a Next.js application revalidate their caches together.
 *
 * @see docs/guides/next.md
 * @experimental
 * @module
 */
import { readFile } from 'node:fs/promises'
import { setTimeout } from 'node:timers/promises'
import { ConfigError, createGossip, type Gossip, type GossipOptions } from '../../gossip/index.js'
import { finished } from '../../lib/awaited.js'
import { outdatedVersionOf } from '../../lib/loaded-packages.js'
import { supported } from '../../lib/oldest-versions.js'
import { printable } from '../../lib/printable.js'
import { messageOf } from '../../lib/show.js'
import { SharedTags, type TagHandler } from './shared-tags.js'

export type { Durations, TagHandler } from './shared-tags.js'

interface Instance {
  readonly gossip: Gossip
  readonly sharedTags: SharedTags
}

/** Next.js may load the cache handler several times per process, so the node is stored globally. */
const nodeKey = Symbol.for('grapevine-rx/next')
const shared = globalThis as { [nodeKey]?: Instance | undefined }

/**
 * Wraps a Next.js 16 cache handler so that `revalidateTag`, `updateTag` and `revalidatePath` apply to every instance,
 * including ones that start later. Only tags are shared, not cache entries.
 *
 * Resolves once the handler has caught up on earlier revalidations, or has expired everything as a fallback, normally
 * within 5 s. Next.js doesn't serve requests until then. In `next build`, `next dev` and the edge runtime, the handler
 * is returned unchanged.
 *
 * The build time comes from a timestamp at the end of `.next/BUILD_ID`. Everything is expired if there is none, if the
 * cluster is unreachable or started after the build, if an instance goes away during the catch-up, or if the cluster
 * has discarded a revalidation newer than the build (at 10,000, it drops the older half). Clock skew between instances
 * can shorten a profile's `expire`.
 *
 * Rejects with a `ConfigError` for invalid options, such as listening on a network without `encryptionKeys`, and if
 * Next.js is older than 16.4. Other problems are emitted as process warnings.
 *
 * @example
 * // cache-handler.mjs, named in next.config under `cacheHandlers.default`
 * import { createDefaultCacheHandler } from 'next/dist/server/lib/cache-handlers/default.js'
 * import { shareTags } from 'grapevine-rx/next'
 *
 * export default await shareTags(createDefaultCacheHandler(50 * 1024 * 1024), { cluster: 'shop', port: 7820, seeds: ['shop:7820'] })
 * @experimental
 */
export const shareTags = async <H extends TagHandler>(handler: H, options: GossipOptions): Promise<H> => {
  const { NEXT_PHASE, NODE_ENV } = process.env
  checkNext()
  if (NEXT_PHASE === 'phase-production-build' || NODE_ENV === 'development') return handler
  shared[nodeKey] ??= startNode(options)
  const { gossip, sharedTags } = shared[nodeKey]
  await sharedTags.connect(handler, await readBuildTime())
  // Without a node, this instance would pass its health checks and serve stale pages.
  const { reason } = gossip.statusDetails
  if (reason instanceof ConfigError) throw reason
  // Wait for the replayed revalidations to take effect. Next.js's default handler rounds their timestamps, which can
  // put them slightly in the future, and it ignores a revalidation until its time has come.
  await setTimeout(2)
  const updateTags: TagHandler['updateTags'] = async (tags, durations) => {
    await Promise.all([finished(() => handler.updateTags(tags, durations)), sharedTags.publish(tags, durations)])
  }
  return new Proxy(handler, {
    get: (target, name) => {
      if (name === 'updateTags') return updateTags
      const member: unknown = Reflect.get(target, name)
      return typeof member === 'function' ? (member.bind(target) as unknown) : member
    },
  })
}

/**
 * Reads the build time from the build id, if the id ends in a Unix ms timestamp. Next.js doesn't record the build time
 * itself.
 */
const readBuildTime = async (): Promise<number | undefined> => {
  const id = await readFile('.next/BUILD_ID', 'utf8').catch(() => '')
  const builtAt = Number(/(?<!\d)\d{13}$/.exec(id.trim())?.[0])
  return builtAt <= Date.now() ? builtAt : undefined
}

const startNode = (options: GossipOptions): Instance => {
  const warnOf = (problem: string, cause: unknown): void =>
    process.emitWarning(printable(`${problem}: ${messageOf(cause)}`), 'GrapevineWarning')
  const gossip = createGossip(options)
  const sharedTags = new SharedTags(gossip, warnOf)
  gossip.start().catch((cause: unknown) => warnOf('revalidated tags are not shared', cause))
  return { gossip, sharedTags }
}

const checkNext = (): void => {
  const version = outdatedVersionOf('next')
  if (version === undefined) return
  throw new ConfigError(
    `shareTags needs ${supported('next')}, because ${version} serves stale pages while an instance starts. Run: npm install next@latest`,
  )
}
