import { contentOf, MapDeployment } from './support.js'

describe("a value with a TTL that's set while a replica is paused", () => {
  const setDuringPause = (ttlMs: number, { clockOffsetMs = 0, isSuspended = false } = {}) => {
    const deployment = new MapDeployment()
    const { cluster } = deployment
    const writer = deployment.join('writer', {}, { clockOffsetMs })
    const paused = deployment.join('paused')
    writer.set('policy', 'strict')
    cluster.advanceBy(1000)
    cluster.pause('paused')
    // The monotonic clock stops while a machine is suspended.
    if (isSuspended) cluster.time('paused').drift(1e-9)
    writer.set('grant', 'admin', { ttlMs })
    cluster.advanceBy(10_000)
    cluster.time('paused').drift(1)
    cluster.resume('paused')
    return { deployment, cluster, paused }
  }

  it('never appears on that replica, or on a new one, if it expires during the pause', async () => {
    const { deployment, cluster, paused } = setDuringPause(9000)
    const changes: unknown[] = []
    paused.changes$.subscribe((change) => changes.push(change))
    cluster.advanceBy(1000)
    await deployment.leave('writer')
    expect([changes, contentOf(deployment.join('new'))]).toEqual([[], { policy: 'strict' }])
  })

  it("isn't visible after it expires, even if the replica's whole machine was suspended", () => {
    const { cluster, paused } = setDuringPause(9000, { isSuspended: true })
    cluster.advanceBy(1000)
    expect(contentOf(paused)).toEqual({ policy: 'strict' })
  })

  it('expires on that replica at the same time as on the writer', () => {
    const { cluster, paused } = setDuringPause(12_000)
    cluster.advanceBy(1900)
    expect(paused.get('grant')).toBe('admin')
    cluster.advanceBy(200)
    expect(paused.get('grant')).toBeUndefined()
  })

  it("expires on that replica at most a second early, even if the writer's clock is far behind", () => {
    const { cluster, paused } = setDuringPause(13_000, { clockOffsetMs: -600_000 })
    cluster.advanceBy(1900)
    expect(paused.get('grant')).toBe('admin')
    cluster.advanceBy(1200)
    expect(paused.get('grant')).toBeUndefined()
  })
})

it("a value set while a replica is catching up after a pause keeps its full TTL, even if the writer's clock is behind", () => {
  const deployment = new MapDeployment({ options: { pauseToleranceMs: 30_000 } })
  const { cluster } = deployment
  const writer = deployment.join('writer', {}, { clockOffsetMs: -30_000 })
  const [reader] = deployment.joinAll('reader', 'third')
  cluster.pause('reader')
  cluster.advanceBy(3000)
  cluster.pause('third')
  cluster.resume('reader')
  cluster.advanceBy(2000)
  writer.set('session', 'ada', { ttlMs: 3000 })
  cluster.advanceBy(2900)
  expect(reader.get('session')).toBe('ada')
  cluster.advanceBy(200)
  expect(reader.get('session')).toBeUndefined()
})
