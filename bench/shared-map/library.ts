import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import type * as Library from '../../src/gossip/index.js'
import type * as Maps from '../../src/features/shared-map/index.js'
import type * as Testing from '../../src/tools/testing/index.js'

export interface Plan {
  /** The path to a built checkout. */
  readonly checkout: string
  readonly entries: number
  readonly seed: number
}

export const encryptionKeys = [Buffer.alloc(32, 7).toString('base64')]

export const load = ({ checkout }: Plan) => {
  const require = createRequire(resolve(checkout, 'package.json'))
  return {
    ...(require('grapevine-rx') as typeof Library),
    ...(require('grapevine-rx/shared-map') as typeof Maps),
    ...(require('grapevine-rx/testing') as typeof Testing),
  }
}

export const fill = (map: Maps.SharedMap, { entries }: Plan): void => {
  for (let i = 0; i < entries; i++) map.set(`user-${i}`, { plan: 'pro', seats: i % 50, region: 'eu-west' })
}

/**
 * Starts a real node. Its pause tolerance is high, so that blocking the event loop in `fill` doesn't count as a
 * failure.
 */
export const startNode = async (plan: Plan, seeds: readonly string[]) => {
  const { createGossip, createSharedMap } = load(plan)
  const gossip = createGossip({
    cluster: 'bench',
    host: '127.0.0.1',
    port: 0,
    seeds,
    encryptionKeys,
    pauseToleranceMs: 60_000,
  })
  await gossip.start()
  await gossip.joined()
  return { gossip, open: () => createSharedMap(gossip, 'plans') }
}
