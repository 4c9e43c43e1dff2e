// This is separate from brokers.ts so that the measured processes can import it without loading execa.
import { createRequire } from 'node:module'
import { resolve } from 'node:path'

export const clients = {
  ioredis: '6.2.0',
  redis: '6.4.0',
  '@socket.io/redis-adapter': '8.3.0',
  'rate-limit-redis': '6.0.1',
  nats: '2.29.3',
}
export const clientsFolder = resolve('node_modules/.cache/grapevine-rx-bench/clients')

export const loadClient = (name: keyof typeof clients): unknown => createRequire(`${clientsFolder}/`)(name)
