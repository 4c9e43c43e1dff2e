import { SimulatedCluster } from '../../../src/testing/index.js'

test('a restarted node uses other exchange numbers, so a late refusal for its predecessor cannot stop it', () => {
  const cluster = new SimulatedCluster()
  const numbers: number[] = []
  cluster.network.tap((message, from) => {
    if (message.type === 'digest' && from.host === 'b') numbers.push(message.exchange)
  })
  cluster.startMany(['a', 'b'])
  cluster.advanceBy(5000)
  cluster.restart('b')
  cluster.advanceBy(5000)
  expect(numbers.length).toBeGreaterThan(8)
  expect(new Set(numbers).size).toBe(numbers.length)
})
