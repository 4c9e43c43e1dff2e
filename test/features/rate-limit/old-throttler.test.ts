import { createThrottlerStorage } from 'grapevine-rx/rate-limit'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { loadFakePackage } from '../../support/fake-packages.js'

test('createThrottlerStorage refuses @nestjs/throttler 5 at startup', () => {
  loadFakePackage('@nestjs/throttler', '5.2.0')
  const gossip = new SimulatedCluster().start('a')
  expect(() => createThrottlerStorage(gossip, 'api')).toThrow('needs @nestjs/throttler 6 or later')
})

test("the storage rejects a call from @nestjs/throttler 5, which doesn't pass the limit", async () => {
  const { increment } = createThrottlerStorage(new SimulatedCluster().start('a'), 'api')
  const asInVersion5 = increment as (key: string, ttlMs: number) => Promise<unknown>
  await expect(asInVersion5('client', 1000)).rejects.toThrow('needs @nestjs/throttler 6 or later')
})
