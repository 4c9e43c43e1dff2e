import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { Registry } from '@prometheus-io/client'
import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'
import { observe } from '../../../src/integrations/opentelemetry/index.js'
import { SimulatedCluster } from '../../../src/tools/testing/index.js'

class Reader extends MetricReader {
  protected override async onForceFlush(): Promise<void> {}
  protected override async onShutdown(): Promise<void> {}
}

const unitNames: Readonly<Record<string, string>> = { s: '_seconds', By: '_bytes' }

it('observe reports the same metrics as the inspector until the node stops', async () => {
  const reader = new Reader()
  const meter = new MeterProvider({ readers: [reader] }).getMeter('test')
  const collect = async () => (await reader.collect()).resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics)
  await using gossip = createGossip({ cluster: 'opentelemetry', name: 'ada' })
  const registry = new Registry()
  observe(gossip, meter)
  await inspect(gossip, { registry })
  await gossip.start()
  await gossip.ready()
  const maintenance = gossip.standDown('maintenance')

  const metrics = await collect()
  const names = metrics.map(({ descriptor: { name, unit }, ...metric }) => {
    const isCounter = 'isMonotonic' in metric && metric.isMonotonic
    return name.replaceAll('.', '_') + (unitNames[unit] ?? '') + (isCounter ? '_total' : '')
  })
  expect(names).toEqual(registry.getMetricsAsArray().map(({ name }) => name))
  const members = metrics.find(({ descriptor }) => descriptor.name === 'grapevine.members')
  expect(members?.dataPoints.map(({ attributes, value }) => [attributes['status'], value])).toEqual([
    ['alive', 1],
    ['failed', 0],
    ['left', 0],
  ])

  const standDowns = async () =>
    (await collect()).find(({ descriptor }) => descriptor.name === 'grapevine.standing_down')?.dataPoints
  expect(await standDowns()).toMatchObject([{ attributes: { reason: 'maintenance' }, value: 1 }])
  maintenance.unsubscribe()
  expect(await standDowns()).toMatchObject([{ attributes: { reason: 'maintenance' }, value: 0 }])

  await gossip.stop()
  await collect()
  const joined = (await collect()).find(({ descriptor }) => descriptor.name === 'grapevine.ready')
  expect(joined?.dataPoints).toMatchObject([{ value: 0 }])
})

it("observe reports only finite numbers, using -1 when there's no write limit", async () => {
  const reader = new Reader()
  observe(new SimulatedCluster().start('ada'), new MeterProvider({ readers: [reader] }).getMeter('test'))

  const metrics = (await reader.collect()).resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics)
  const values = metrics.flatMap(({ dataPoints }) => dataPoints.map(({ value }) => value))
  expect(values.filter((value) => !Number.isFinite(value))).toEqual([])
  const limit = metrics.find(({ descriptor }) => descriptor.name === 'grapevine.write.limit')
  expect(limit?.dataPoints).toMatchObject([{ value: -1 }])
})
