import { schema } from './schema.js'

export const options = {
  cluster: 'fleet',
  schema, // without it, nothing is validated at runtime
  host: process.env.HOST ?? '127.0.0.1',
  port: process.env.GOSSIP_PORT ?? '7820-7829',
  seeds: process.env.GOSSIP_SEEDS ?? '127.0.0.1:7820-7829',
  encryptionKeys: process.env.GOSSIP_KEY?.split(' '),
}
