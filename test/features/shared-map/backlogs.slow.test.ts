import { interval } from 'rxjs'
import { MapDeployment } from './support.js'

const bursts = [
  { count: 12, bytes: 1_000_000, ttlMs: undefined },
  { count: 1200, bytes: 10_000, ttlMs: undefined },
  { count: 1200, bytes: 10_000, ttlMs: 3_600_000 },
  { count: 24_000, bytes: 500, ttlMs: undefined }, // more than the writer's log holds
]

describe.each(bursts)('behind $count writes of $bytes bytes (TTL: $ttlMs) at 1 MB/s,', ({ count, bytes, ttlMs }) => {
  const withBurst = () => {
    const deployment = new MapDeployment({ link: { latencyMs: 5, bytesPerSecond: 1_000_000 } })
    const { cluster } = deployment
    const [writer, reader] = deployment.joinAll('writer', 'reader')
    const fill = (value: string): void => {
      for (let i = 0; i < count; i++) writer.set(`k${i}`, value, ttlMs === undefined ? undefined : { ttlMs })
    }
    if (ttlMs !== undefined) fill('')
    const renew = (): void => writer.set('lease', true, { ttlMs: 10_000 })
    const renewals = interval(3000, cluster.time('writer')).subscribe(renew)
    cluster.advanceBy(5900)
    const values: unknown[] = []
    reader.value$('lease').subscribe((value) => values.push(value))
    const value = 'x'.repeat(bytes)
    fill(value)
    const received = (): number => [...reader.entries().values()].filter((other) => other === value).length
    return { cluster, writer, renewals, values, received }
  }

  it("a renewed map value doesn't expire, and replicated() still waits for every write", async () => {
    const { cluster, writer, values, received } = withBurst()
    cluster.advanceBy(4000)
    await cluster.settle(writer.replicated({ timeoutMs: 50_000 }))
    expect([values, received()]).toEqual([[true], count])
  })

  it('an abandoned map value expires within 3 s of its deadline', () => {
    const { cluster, renewals, values } = withBurst()
    cluster.advanceBy(200)
    renewals.unsubscribe()
    cluster.advanceBy(9800)
    expect(values).toEqual([true])
    cluster.advanceBy(3100)
    expect(values).toEqual([true, undefined])
  })
})

it("renewals that exceed a link's bandwidth don't starve a map's other writes", () => {
  const deployment = new MapDeployment({ link: { latencyMs: 5, bytesPerSecond: 1_000_000 } })
  const { cluster } = deployment
  const [writer, reader] = deployment.joinAll('writer', 'reader')
  interval(1000, cluster.time('writer')).subscribe(() => {
    for (let i = 0; i < 200; i++) writer.set(`lease${i}`, 'x'.repeat(10_000), { ttlMs: 5000 })
  })
  cluster.advanceBy(5000)
  writer.set('other', true)
  cluster.advanceBy(15_000)
  expect(reader.get('other')).toBe(true)
})
