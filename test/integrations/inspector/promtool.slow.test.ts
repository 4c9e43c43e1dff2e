import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { MonitoredCluster, operations, promtool } from './monitored-cluster.js'

test("the /metrics output passes promtool's checks", async () => {
  await using gossip = createGossip({ cluster: 'promtool' })
  await using inspector = await inspect(gossip)
  promtool(['check', 'metrics'], await (await fetch(`${inspector.url}metrics`)).text())
})

test.each([15, 60] as const)(
  'every Grafana dashboard query returns data with a %i s scrape interval',
  (intervalSeconds) => {
    const text = readFileSync(join(operations, 'grafana.json'), 'utf8')
    const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] }
    const queries = panels.flatMap(({ targets }) => targets).map(({ expr }) => expr.replaceAll('$job', 'shop'))
    const shop = new MonitoredCluster({ intervalSeconds, queries })
    for (const name of 'ab') shop.start(name)
    shop.run(200)
    shop.verify()
  },
)
