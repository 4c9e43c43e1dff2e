import { filter, take } from 'rxjs'
import { record, VirtualCluster } from '../../support/virtual-cluster.js'

/** Starts a worker that holds a lease. `block` advances its clock without running timers, as synchronous work would. */
const leasing = async (otherLeases = 0) => {
  const cluster = new VirtualCluster()
  let blockedMs = 0
  const clock = () => ({ monotonicMs: cluster.nowMs + blockedMs, wallMs: cluster.nowMs + blockedMs })
  const worker = cluster.make('worker', {}, { clock })
  await cluster.until(worker.start())
  for (let i = 0; i < otherLeases; i++) worker.set(`other:${i}`, 1, { ttlMs: 2000 })
  const renew = (): void => worker.set('lease:report', 'mine', { ttlMs: 3000 })
  const block = (ms: number): void => {
    blockedMs += ms
  }
  renew()
  return { worker, renew, block }
}

describe('a worker that blocks and then renews its lease', () => {
  test.each([
    ['lease:report', 0],
    ['lease:*', 0],
    ['lease:*', 2500],
  ])('sees the lease expire when following %j, with %i other overdue values', async (key, otherLeases) => {
    const { worker, renew, block } = await leasing(otherLeases)
    const sizes = record<ReadonlyMap<string, unknown>, number>(
      key === 'lease:*' ? worker.family$(key) : worker.values$(key),
      ({ size }) => size,
    )
    block(3000)
    renew()
    expect(sizes).toEqual([1, 0, 1])
  })

  test("doesn't see the lease expire if it renews in time", async () => {
    const { worker, renew, block } = await leasing(1)
    const sizes = record(worker.values$('lease:report'), ({ size }) => size)
    block(2999)
    renew()
    expect(sizes).toEqual([1])
  })

  test('sees the lease expire even if it blocks inside a subscriber', async () => {
    const { worker, renew, block } = await leasing()
    const sizes = record(worker.values$('lease:report'), ({ size }) => size)
    worker.members$.pipe(take(1)).subscribe(() => {
      block(3000)
      renew()
    })
    expect(sizes).toEqual([1, 0, 1])
  })

  test('can delete the renewed lease from the subscriber that sees it expire', async () => {
    const { worker, renew, block } = await leasing()
    const ended$ = worker.values$('lease:report').pipe(
      filter(({ size }) => size === 0),
      take(1),
    )
    ended$.subscribe(() => worker.delete('lease:report'))
    block(3000)
    renew()
    expect(worker.get('lease:report')).toBeUndefined()
  })
})
