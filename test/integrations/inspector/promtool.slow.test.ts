import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { dashboardQueries, MonitoredCluster, promtool } from './monitored-cluster.js'

test("the /metrics output passes promtool's checks", async () => {
  await using gossip = createGossip({ cluster: 'promtool' })
  await using inspector = await inspect(gossip)
  promtool(['check', 'metrics'], await (await fetch(`${inspector.url}metrics`)).text())
})

test.each([15, 60] as const)(
  'every Grafana dashboard query returns data with a %i s scrape interval',
  (intervalSeconds) => {
    const shop = new MonitoredCluster({ intervalSeconds, queries: dashboardQueries() })
    for (const name of 'ab') shop.start(name)
    shop.run(200)
    shop.verify()
  },
)
