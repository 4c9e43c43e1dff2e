// Checks the alerts and the dashboard against OpenTelemetry's Prometheus exporter, which omits units from metric names.
import { PrometheusExporter, PrometheusSerializer } from '@opentelemetry/exporter-prometheus'
import { MeterProvider } from '@opentelemetry/sdk-metrics'
import type { GossipOptions } from '../../../src/gossip/index.js'
import { observe } from '../../../src/integrations/opentelemetry/index.js'
import { dashboardQueries, MonitoredCluster } from './monitored-cluster.js'

const collectIntervalSeconds = 5

/** Starts one node per entry, each with its own exporter. Use the returned `run` to advance the simulation. */
const exportingCluster = (nodes: Record<string, Partial<GossipOptions>>, queries: readonly string[] = []) => {
  const texts = new Map<string, string>()
  const shop = new MonitoredCluster({ queries, exportOf: (name) => texts.get(name)! })
  const exporters = Object.entries(nodes).map(([name, options]) => {
    const exporter = new PrometheusExporter({ preventServerStart: true })
    observe(shop.start(name, { options }), new MeterProvider({ readers: [exporter] }).getMeter('grapevine-rx'))
    return { name, exporter }
  })
  const run = async (seconds: number): Promise<void> => {
    for (let passed = 0; passed < seconds; passed += collectIntervalSeconds) {
      for (const { name, exporter } of exporters)
        texts.set(name, new PrometheusSerializer().serialize((await exporter.collect()).resourceMetrics))
      shop.run(collectIntervalSeconds)
    }
  }
  return { shop, run }
}

describe("with OpenTelemetry's Prometheus exporter", () => {
  test('GrapevineProcessBlocked fires after 10 s of synchronous work, and resolves 5 minutes later', async () => {
    const { shop, run } = exportingCluster({ a: {}, b: {} })
    await run(30)
    shop.cluster.pause('b')
    await run(10)
    shop.cluster.resume('b')
    await run(60)
    shop.expectAlerts('ProcessBlocked')
    await run(300)
    shop.expectAlerts()
    shop.verify()
  })

  test("GrapevineReplicaBehind fires when a peer's keys exceed maxKeysPerPeer", async () => {
    const { shop, run } = exportingCluster({ a: {}, b: { limits: { maxKeysPerPeer: 10 } } })
    for (let key = 0; key < 50; key++) shop.cluster.gossip('a').set(`key-${key}`, key)
    await run(240)
    shop.expectAlerts('ReplicaBehind')
    shop.verify()
  })

  test('GrapevineNodeNearlyFull fires before a node runs out of bytes', async () => {
    const limits = { maxStateBytes: 600_000 }
    const { shop, run } = exportingCluster({ a: { limits }, b: { limits } })
    await run(30)
    for (let key = 0; key < 83; key++) shop.cluster.gossip('a').set(`key-${key}`, ''.padEnd(2000))
    await run(240)
    shop.expectAlerts('NodeNearlyFull')
    shop.verify()
  })

  test('every Grafana dashboard query returns data, and no alert fires in a healthy cluster', async () => {
    // The dashboard hides the write limit while there's no congestion, which OpenTelemetry reports as -1.
    const queries = dashboardQueries().map((query) => query.replace(/(grapevine_write_limit\{.*\}) >= 0/, '-$1'))
    const { shop, run } = exportingCluster({ a: {}, b: {} }, queries)
    await run(240)
    shop.verify()
  })
})
