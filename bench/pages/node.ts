// Sets up the node for both the server and its only peer.
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import * as t from 'io-ts'
import type * as PresenceLibrary from '../../src/features/presence/index.js'
import type * as MapLibrary from '../../src/features/shared-map/index.js'
import type * as Library from '../../src/gossip/index.js'

export type Scene = 'leases' | 'room' | 'flags'

export const flagKeys = ['beta', 'banner', 'theme', 'limit', 'region']

const Lease = t.strict({ worker: t.string, progress: t.string })
const User = t.strict({ name: t.string, typing: t.boolean, isHidden: t.boolean })
const flagSchema = Object.fromEntries(flagKeys.map((key) => [key, t.string]))
const clusterKey = Buffer.from('the key of the benchmark "pages"').toString('base64')

export interface NodePlan {
  /** The path to a built checkout. */
  readonly checkout: string
  readonly hasSchemas: boolean
  readonly seeds: readonly string[]
}

export const startNode = async ({ checkout, hasSchemas, seeds }: NodePlan) => {
  const load = createRequire(resolve(checkout, 'package.json'))
  const library = load('grapevine-rx') as typeof Library
  const { createPresence } = load('grapevine-rx/presence') as typeof PresenceLibrary
  const { createSharedMap } = load('grapevine-rx/shared-map') as typeof MapLibrary
  const using = (schema: object): object => (hasSchemas ? { schema } : {})
  const gossip = library.createGossip({
    cluster: 'pages',
    seeds,
    encryptionKeys: [clusterKey],
    ...using({ 'lease:*': Lease }),
  })
  const presence = createPresence<t.TypeOf<typeof User>>(gossip, using(User))
  const flags = createSharedMap(gossip, 'flags', using(flagSchema))
  await gossip.start()
  await flags.ready()
  return { library, gossip, presence, flags }
}

export type PagesNode = Awaited<ReturnType<typeof startNode>>
