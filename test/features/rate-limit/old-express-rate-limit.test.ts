import { createRateLimitStore } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'

const initWith = (settings: object) => () =>
  createRateLimitStore(new SimulatedCluster().start('a'), 'api').init({ windowMs: 1000, ...settings })

test('the store refuses the options that express-rate-limit 7 passes', () =>
  expect(initWith({ limit: 5, legacyHeaders: true })).toThrow('needs express-rate-limit 8 or later'))

test.each([
  ['express-rate-limit 8', { limit: 5, legacyHeaders: true, ipv6Subnet: false }],
  ['another caller', {}],
])('the store accepts the options of %s', (_, settings) => expect(initWith(settings)).not.toThrow())
