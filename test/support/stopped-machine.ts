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

/**
 * Cuts machines off and stops all their clocks for a while, as a hypervisor does. Their wall clocks are `ms` behind
 * afterwards, and they stay cut off until the network heals.
 */
export const freeze = (cluster: SimulatedCluster, hosts: readonly string[], ms: number): void => {
  cluster.network.partition(hosts)
  const resumes = hosts.map((host) => suspend(cluster, host))
  cluster.advanceBy(ms)
  for (const host of hosts) cluster.time(host).skip(-ms)
  for (const resume of resumes) resume()
}
