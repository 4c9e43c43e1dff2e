import { interval } from 'rxjs'
import type { SharedMap } from '../../../src/features/shared-map/index.js'
import { MapDeployment } from './support.js'

const withRenewals = (ttlMs: number) => {
  const deployment = new MapDeployment({ link: { latencyMs: 5 } })
  const { cluster } = deployment
  const [writer, reader] = deployment.joinAll('writer', 'reader', 'third')
  const renew = (): void => writer.set('lease', true, { ttlMs })
  const renewals = interval(300, cluster.time('writer')).subscribe(renew)
  cluster.advanceBy(1000)
  const values: unknown[] = []
  reader.value$('lease').subscribe((value) => values.push(value))
  const stall = (ms: number): void => {
    cluster.pause('reader')
    cluster.advanceBy(ms)
    cluster.resume('reader')
  }
  return { cluster, reader, renewals, values, stall }
}

const read = (map: SharedMap): unknown[] => [map.get('lease'), map.entries().get('lease')]

describe('after its reader stalls, a map value', () => {
  it.each([
    [1000, 1200],
    [4000, 5000],
    [4000, 30_000],
  ])("with a TTL of %i ms doesn't expire if it was renewed during a stall of %i ms", (ttlMs, stallMs) => {
    const { cluster, reader, values, stall } = withRenewals(ttlMs)
    stall(stallMs)
    expect(read(reader)).toEqual([true, true])
    cluster.advanceBy(3000)
    expect(values).toEqual([true])
  })

  it.each([1500, 5000])('expires once the peers have answered, if it was abandoned before a stall of %i ms', (ms) => {
    const { cluster, reader, renewals, values, stall } = withRenewals(1000)
    renewals.unsubscribe()
    stall(ms)
    cluster.advanceBy(100)
    expect([values, read(reader)]).toEqual([
      [true, undefined],
      [undefined, undefined],
    ])
  })

  it("expires within a second if a peer doesn't answer", () => {
    const { cluster, renewals, values, stall } = withRenewals(1000)
    renewals.unsubscribe()
    cluster.pause('third')
    stall(1500)
    cluster.advanceBy(1010)
    expect(values).toEqual([true, undefined])
  })

  it('expires immediately if the reader has no peers', () => {
    const deployment = new MapDeployment()
    const map = deployment.join('alone')
    map.set('lease', true, { ttlMs: 1000 })
    deployment.cluster.pause('alone')
    deployment.cluster.advanceBy(1500)
    expect(map.get('lease')).toBeUndefined()
  })
})
