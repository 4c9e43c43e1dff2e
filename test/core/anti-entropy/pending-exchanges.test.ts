import { type PendingExchange, PendingExchanges } from '../../../src/core/anti-entropy/pending-exchanges.js'

/** Three exchanges, started at 0, 100 and 200 ms. The first and the last have the same address. */
const make = () => {
  const pending = new PendingExchanges()
  const begin = (to: string, sinceMs: number) =>
    pending.begin({ to, peer: undefined, isProbe: false, sentDigest: undefined, sinceMs })
  return { pending, numbers: [begin('a', 0), begin('b', 100), begin('a', 200)] as const }
}

const times = (exchanges: readonly PendingExchange[]) => exchanges.map(({ sinceMs }) => sinceMs)

describe('exchanges that wait for their reply', () => {
  it('become late once, then time out once', () => {
    const { pending } = make()
    expect(times(pending.mark('isLate', 0, 100))).toEqual([0, 100])
    expect(times(pending.mark('isLate', 0, 250))).toEqual([200])
    expect(times(pending.mark('isGivenUp', 0, 100))).toEqual([0, 100])
    expect(times(pending.mark('isGivenUp', 0, 100))).toEqual([])
  })

  it('report their next deadline', () => {
    const { pending, numbers } = make()
    const next = () => [pending.nextMs('isLate', 250), pending.nextMs('isGivenUp', 2000)]
    expect(next()).toEqual([250, 2000])
    pending.settle(numbers[1])
    expect(times(pending.mark('isLate', 250, 449))).toEqual([0])
    expect(next()).toEqual([450, 2000])
    expect(times(pending.mark('isLate', 250, 450))).toEqual([200])
    expect(next()).toEqual([Infinity, 2000])
  })

  it('accept one reply even after the timeout, until they are forgotten', () => {
    const { pending, numbers } = make()
    pending.mark('isLate', 0, 250)
    pending.mark('isGivenUp', 0, 250)
    pending.forget(99)
    expect(pending.settle(numbers[0])).toBeUndefined()
    expect(pending.settle(numbers[1])).toMatchObject({ to: 'b', isLate: true, isGivenUp: true })
    expect(pending.settle(numbers[1])).toBeUndefined()
    expect(pending.settle(numbers[2])).toMatchObject({ to: 'a' })
  })

  it('are bounded, and drop the oldest', () => {
    const { pending, numbers } = make()
    const begun = Array.from({ length: 5000 }, (_, i) =>
      pending.begin({ to: 'c', peer: undefined, isProbe: false, sentDigest: undefined, sinceMs: 300 + i }),
    )
    expect([numbers[0], begun.at(-1)!].map((exchange) => pending.settle(exchange)?.to)).toEqual([undefined, 'c'])
    expect(pending.settleAllTo('c').length).toBeLessThan(2000)
  })

  it('do not age while this node is paused', () => {
    const { pending } = make()
    pending.shift(150, 220)
    expect(times(pending.mark('isLate', 0, 220))).toEqual([150, 220, 220])
  })

  it('can all be settled at once for one address', () => {
    const { pending, numbers } = make()
    expect(times(pending.settleAllTo('a'))).toEqual([0, 200])
    expect(pending.settle(numbers[2])).toBeUndefined()
    expect(times(pending.settleAllTo('a'))).toEqual([])
  })
})
