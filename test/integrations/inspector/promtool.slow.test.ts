import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createGossip } from '../../../src/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'

const operations = join(__dirname, '../../../docs/operations')
const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-promtool-'))
afterAll(() => rmSync(folder, { recursive: true }))

/** JSON is valid YAML. */
const fileOf = (content: object): string => {
  writeFileSync(join(folder, 'input.yml'), JSON.stringify(content))
  return join(folder, 'input.yml')
}

const promtool = (args: readonly string[], input = ''): void => {
  const { status, error, stdout, stderr } = spawnSync('promtool', args, { input, encoding: 'utf8' })
  if (error !== undefined) throw new Error('this test needs promtool on the PATH (Debian: apt install prometheus)')
  if (status !== 0) throw new Error(stdout + stderr)
}

test('promtool accepts /metrics', async () => {
  await using gossip = createGossip({ cluster: 'promtool' })
  await using inspector = await inspect(gossip)
  promtool(['check', 'metrics'], await (await fetch(`${inspector.url}metrics`)).text())
})

test('promtool accepts the queries of the Grafana dashboard', () => {
  const text = readFileSync(join(operations, 'grafana.json'), 'utf8')
  const { panels } = JSON.parse(text) as { panels: { targets: { expr: string }[] }[] }
  const rules = panels.flatMap(({ targets }) => targets).map(({ expr }, i) => ({ record: `query${i}`, expr }))
  promtool(['check', 'rules', fileOf({ groups: [{ name: 'grafana', rules }] })])
})

// `a+b`: the series starts at a and rises by b each minute.
test.each([
  ['GrapevineNodeNotJoined', 'grapevine_joined{', '1+0', '0+0'],
  ['GrapevineClusterSplit', 'grapevine_members{status="alive",', '3+0', '1+0'],
  ['GrapevineMemberFailed', 'grapevine_members{status="failed",', '0+0', '1+0'],
  ['GrapevineMembersUnstable', 'grapevine_membership_events_total{kind="recovered",', '9+0', '0+1'],
  ['GrapevineProcessBlocked', 'grapevine_event_loop_pause_seconds_total{', '9+0.1', '0+2'],
  ['GrapevineWritesWaiting', 'grapevine_write_waiting_keys{', '0+0', '5+0'],
  ['GrapevineReplicaBehind', 'grapevine_replication_lag_seconds{', '1+0', '0+60'],
  ['GrapevineErrors', 'grapevine_problems_total{severity="error",', '9+0', '0+1'],
])('%s fires for one unhealthy node, and not for healthy ones', (alert, series, healthy, unhealthy) => {
  const scenario = (nodes: readonly string[], firing: readonly string[]) => ({
    interval: '1m',
    input_series: nodes.flatMap((values, i) => [
      { series: `${series}job="shop",instance="${i}"}`, values: `${values}x15` },
      { series: `grapevine_draining{job="shop",instance="${i}"}`, values: '0+0x15' },
    ]),
    promql_expr_test: [
      {
        expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
        eval_time: '15m',
        exp_samples: firing.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
      },
    ],
  })
  const tests = [scenario([healthy, healthy], []), scenario([healthy, unhealthy], [alert])]
  promtool(['test', 'rules', fileOf({ rule_files: [join(operations, 'alerts.yml')], tests })])
})
