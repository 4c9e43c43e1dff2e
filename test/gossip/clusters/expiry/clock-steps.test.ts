import { SimulatedCluster } from '../../../../src/tools/testing/simulated-cluster.js'

const withLease = (ttlMs: number) => {
  const cluster = new SimulatedCluster()
  const [reader, writer] = cluster.startMany(['reader', 'writer'])
  writer.set('lease', 1, { ttlMs })
  cluster.advanceBy(1000)
  return { cluster, writer, copies: () => [writer.get('lease'), reader.value(writer.name, 'lease')] }
}

test("a lease lasts exactly its TTL when its writer's clock is set forward", () => {
  const { cluster, copies } = withLease(30_000)
  cluster.time('writer').step(120_000)
  expect(copies()).toEqual([1, 1])
  cluster.advanceBy(28_900)
  expect(copies()).toEqual([1, 1])
  cluster.advanceBy(200)
  expect(copies()).toEqual([undefined, undefined])
})

test("the time that a writer's machine is suspended counts toward even a short TTL", () => {
  const { cluster, copies } = withLease(5000)
  cluster.pause('writer')
  cluster.time('writer').drift(1e-9)
  cluster.advanceBy(3000)
  cluster.time('writer').drift(1)
  cluster.resume('writer')
  cluster.advanceBy(900)
  expect(copies()).toEqual([1, 1])
  cluster.advanceBy(200)
  expect(copies()).toEqual([undefined, undefined])
})
