// Prometheus scrapes each node at a different moment, and keeps a deleted pod's samples for a while. These tests check
// that GrapevineClusterSplit can still tell routine changes from a split.
import { MonitoredCluster } from './monitored-cluster.js'

const minutes = 60

describe.each([15, 30, 60] as const)('with a scrape every %i s, GrapevineClusterSplit', (intervalSeconds) => {
  let shop: MonitoredCluster

  const startPods = (count: number): string[] => {
    shop = new MonitoredCluster({ intervalSeconds })
    const pods = Array.from({ length: count }, (_, i) => `pod-${i}`)
    for (const pod of pods) shop.start(pod)
    shop.run(5 * minutes)
    return pods
  }
  const deletePod = (pod: string): void => {
    shop.cluster.leave(pod)
    shop.removeTarget(pod)
  }
  const expectNoAlert = (): void => {
    shop.run(4 * minutes)
    shop.verify()
  }

  test("doesn't fire during a rolling deploy that replaces a pod every 20 s", () => {
    const pods = startPods(12)
    for (const pod of pods) {
      shop.start(`new-${pod}`, { seeds: [pod] })
      shop.run(5)
      deletePod(pod)
      shop.run(15)
    }
    expectNoAlert()
  })

  test.each([20, 60])("doesn't fire during a scale-down that deletes a pod every %i s", (seconds) => {
    for (const pod of startPods(14).slice(2)) {
      deletePod(pod)
      shop.run(seconds)
    }
    expectNoAlert()
  })

  test("doesn't fire during a rolling restart in which one process is always down", () => {
    const [seed, ...pods] = startPods(14)
    for (const pod of pods) {
      shop.cluster.leave(pod)
      shop.run(25)
      shop.start(pod, { seeds: [seed!] })
    }
    expectNoAlert()
  })

  test('fires for two separated nodes, although every third scrape of one of them fails', () => {
    const [a, b] = startPods(2) as [string, string]
    shop.run(5 * minutes)
    shop.cluster.network.partition([a], [b])
    shop.run(6 * minutes, (second) => {
      if (second % (3 * intervalSeconds) === 0) shop.missScrape(b)
    })
    shop.expectAlerts('ClusterSplit', 'MemberFailed')
    shop.verify()
  })

  test('fires for two separated nodes, although one of them has recently restarted', () => {
    const [a, b] = startPods(2) as [string, string]
    shop.run(5 * minutes)
    shop.cluster.network.partition([a], [b])
    shop.cluster.crash(b)
    shop.run(1 * minutes)
    shop.start(b, { seeds: [b] })
    shop.run(3.5 * minutes + 2 * intervalSeconds)
    shop.expectAlerts('ClusterSplit', 'MemberFailed')
    shop.verify()
  })
})
