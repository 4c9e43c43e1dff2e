import { SimulatedDatabase } from '../storage/simulated-database.js'
import { MapDeployment } from './support.js'

it("replicated() doesn't wait for later writes to be saved, even if an earlier call's save is slow", async () => {
  const deployment = new MapDeployment()
  const { cluster } = deployment
  const database = new SimulatedDatabase(cluster.scheduler)
  const map = deployment.join('a', { store: database.storeFor('a', () => cluster.time('a')) })
  database.fateOf = ({ method }) => (method === 'save' ? { requestMs: 1000, replyMs: 1 } : undefined)
  map.set('first', true)
  const first = map.replicated()
  cluster.advanceBy(100)
  map.set('second', true)
  const second = map.replicated({ timeoutMs: 3000 })
  cluster.advanceBy(500)
  // These take five more saves.
  for (let i = 0; i < 400; i++) map.set(`later-${i}`, true)
  await expect(cluster.settle(Promise.all([first, second]))).resolves.toEqual([0, 0])
})
