import { createDefaultCacheHandler } from 'next/dist/server/lib/cache-handlers/default.js'
import { shareTags } from 'grapevine-rx/next'

const { GOSSIP_PORT = '0', GOSSIP_SEED } = process.env
export default await shareTags(createDefaultCacheHandler(50 * 1024 * 1024), {
  cluster: 'shop',
  port: Number(GOSSIP_PORT),
  seeds: GOSSIP_SEED === undefined ? [] : [GOSSIP_SEED],
})
