import type { SimulatedCluster } from '../../src/tools/testing/simulated-cluster.js'

/** Suspends a machine, which stops its process and its monotonic clock. Returns a function that resumes it. */
export const suspend = (cluster: SimulatedCluster, host: string): (() => void) => {
  cluster.pause(host)
  cluster.time(host).drift(1e-9)
  return () => {
    cluster.time(host).drift(1)
    cluster.resume(host)
  }
}
