import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { operations, promtool } from './monitored-cluster.js'

test('promtool accepts /metrics', async () => {
  await using gossip = createGossip({ cluster: 'promtool' })
  await using inspector = await inspect(gossip)
  promtool(['check', 'metrics'], await (await fetch(`${inspector.url}metrics`)).text())
})

test('promtool accepts the queries of the Grafana dashboard', () => {
  const text = readFileSync(join(operations, 'grafana.json'), 'utf8')
  const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] }
  const rules = panels.flatMap(({ targets }) => targets).map(({ expr }, i) => ({ record: `query${i}`, expr }))
  promtool(['check', 'rules', { groups: [{ name: 'grafana', rules }] }])
})
