import { map, timer } from 'rxjs'
import { maxCounters } from '../../../src/features/rate-limit/owner.js'
import { keyOf } from '../../../src/features/rate-limit/protocol.js'
import { copyOf, counterWith, silence, slotOf, startWithPeers } from './scripted-peers.js'

const releasing = (client: string, hits: number) => ({ copies: [copyOf(client, hits)], claimants: [] })
const copies = (length: number, prefix = '') =>
  Array.from({ length }, (_, i) => ({ key: `${prefix}${i}`, counter: counterWith(1), ageMs: 0 }))

describe("a slot's owner", () => {
  test("claims the slot once, and continues from its peers' counters", async () => {
    const { p, own, hit } = await startWithPeers()
    p.release.mockReturnValue(releasing(own, 5))
    expect([await hit(own), await hit(own)]).toEqual([6, 7])
    expect(p.release).toHaveBeenCalledTimes(1)
  })

  test('releases the slot to a claimant not yet seen in gossip, and asks that claimant before counting again', async () => {
    const { q, own, hit } = await startWithPeers()
    await hit(own)
    expect(await q.ask('release', [slotOf(own)])).toMatchObject({
      copies: [{ key: keyOf(own) }],
      claimants: [q.gossip.name],
    })
    q.release.mockReturnValue(releasing(own, 5))
    expect(await hit(own)).toBe(7)
  })

  test('also asks any claimants named by its peers', async () => {
    const { p, q, own, hit } = await startWithPeers()
    p.release.mockReturnValue({ copies: [], claimants: [q.gossip.name] })
    q.release.mockReturnValue(releasing(own, 5))
    expect(await hit(own)).toBe(6)
  })

  test('asks all peers again if one of them closes during the claim', async () => {
    const { cluster, store, p, q, own, warnings } = await startWithPeers()
    p.release.mockReturnValueOnce({ copies: [], claimants: [q.gossip.name] }).mockReturnValue(releasing(own, 5))
    q.release.mockImplementation(silence)
    const info = store.increment(own)
    await cluster.advanceByAsync(100)
    void q.messages.close()
    expect([(await cluster.settle(info)).totalHits, warnings]).toEqual([6, []])
  })

  test("warns and counts anyway if a peer doesn't answer the claim", async () => {
    const { p, own, hit, warnings } = await startWithPeers()
    p.release.mockImplementation(silence)
    expect([await hit(own), warnings]).toEqual([1, [expect.stringContaining('did not hand over its counters')]])
  })

  test("fetches a waiting request's key ahead of a slow transfer", async () => {
    const { p, own, hit, warnings } = await startWithPeers()
    p.release.mockImplementation(silence)
    p.fetch.mockReturnValue(releasing(own, 5))
    expect([await hit(own), p.fetch.mock.calls[0], warnings]).toEqual([6, [[keyOf(own)]], []])
  })

  test('ends a claim with a warning after a minute if a peer serves keys but never finishes its transfer [slow]', async () => {
    const { cluster, p, own, hit, warnings } = await startWithPeers()
    p.release.mockImplementation(silence)
    p.fetch.mockReturnValue(releasing(own, 5))
    await hit(own)
    await cluster.advanceByAsync(59_000)
    expect(warnings).toEqual([])
    await cluster.advanceByAsync(2000)
    expect(warnings).toEqual([expect.stringContaining('did not hand over its counters')])
  })

  test('releases the slot to a claimant that fetches a key, and sends only that key', async () => {
    const { p, q, own, hit } = await startWithPeers()
    await hit(own)
    await p.ask('replicate', copies(1000))
    expect(await q.ask('fetch', [keyOf(own)])).toMatchObject({ copies: [{ key: keyOf(own) }] })
    q.release.mockReturnValue(releasing(own, 5))
    expect(await hit(own)).toBe(7)
  })

  test('stops counting when gossip shows another owner', async () => {
    const { cluster, p, q, clientOf, hit } = await startWithPeers()
    const client = clientOf('qa')
    await hit(client)
    q.register()
    await cluster.advanceByAsync(2000)
    const command = { kind: 'increment', windowMs: 60_000, limit: 4, blockMs: 0 }
    expect(await p.ask('update', [{ key: keyOf(client), admitted: [], command }])).toEqual(['later'])
  })

  test('ignores a peer with a different format version, and names both versions in a warning', async () => {
    const { cluster, p, remote, hit, warnings } = await startWithPeers()
    p.register({ format: 2 })
    await cluster.advanceByAsync(2000)
    expect([await hit(remote), await hit(remote)]).toEqual([1, 2])
    expect(warnings).toEqual([expect.stringMatching(/uses version 2 .* reads only version 1/)])
  })

  test('stores no new keys while full, but still counts known keys and accepts copies [slow]', async () => {
    const { cluster, store, p, own, clientOf, hit, warnings } = await startWithPeers()
    await hit(own)
    for (let i = 0; i < 10; i++) await p.ask('replicate', copies(maxCounters / 10, `${i}.`))
    await p.ask('replicate', [copyOf(clientOf('aq'), 5)])
    expect([await hit(own), await hit(clientOf('aq')), warnings]).toEqual([2, 6, []])
    const late = clientOf('qa')
    expect([await hit(late), await hit(late), warnings]).toEqual([1, 2, [expect.stringContaining('no room')]])
    await cluster.advanceByAsync(95_000)
    await cluster.settle(store.increment(late))
    expect(warnings).toHaveLength(1)
  })
})

describe('counter replication', () => {
  test("resends a change until a peer that isn't leaving acknowledges it", async () => {
    const { cluster, p, own, hit } = await startWithPeers()
    p.replicate.mockReturnValueOnce({ isLeaving: true })
    await hit(own)
    await cluster.advanceByAsync(1000)
    expect(p.replicate).toHaveBeenCalledTimes(2)
  })

  test('resends a counter that changed before it was acknowledged', async () => {
    const { cluster, store, p, own, hit } = await startWithPeers()
    p.replicate.mockImplementationOnce(() => store.increment(own).then(() => ({ isLeaving: false })))
    await hit(own)
    await cluster.advanceByAsync(1000)
    expect(p.replicate.mock.lastCall?.[0][0]?.counter).toMatch(/,2$/)
  })

  test('forwards a duplicate copy only once, but resends it if the peer registers a new store', async () => {
    const { cluster, p, q, remote } = await startWithPeers()
    for (let i = 0; i < 2; i++) {
      await q.ask('replicate', [copyOf(remote, 5)])
      await cluster.advanceByAsync(300)
    }
    expect(p.replicate).toHaveBeenCalledTimes(1)
    p.register({ id: 1 })
    await cluster.advanceByAsync(2000)
    expect(p.replicate).toHaveBeenCalledTimes(2)
  })

  test("forwards a counter's age, so that its window doesn't restart", async () => {
    const { cluster, p, q, remote } = await startWithPeers()
    await q.ask('replicate', [{ ...copyOf(remote, 5), ageMs: 7000 }])
    await cluster.advanceByAsync(300)
    expect(p.replicate.mock.lastCall?.[0]).toMatchObject([{ ageMs: 7100 }])
  })

  test('waits for each page to be acknowledged before sending the next', async () => {
    const { cluster, p, q } = await startWithPeers()
    p.replicate.mockImplementation(silence)
    await q.ask('replicate', copies(2000))
    await cluster.advanceByAsync(1000)
    expect(p.replicate).toHaveBeenCalledTimes(1)
    expect(p.replicate.mock.lastCall?.[0].length).toBeLessThan(1500)
  })

  test('delays leave() for as long as pages keep being acknowledged', async () => {
    const { cluster, gossip, p, q, warnings } = await startWithPeers()
    p.replicate.mockReturnValue(timer(2000, cluster.scheduler).pipe(map(() => ({ isLeaving: false }))))
    await q.ask('replicate', copies(2000))
    await cluster.settle(gossip.leave({ timeoutMs: 25_000 }))
    expect([p.replicate.mock.calls.flat(2).length, warnings]).toEqual([2000, []])
  })

  test('delays leave() for 5 s if no staying peer acknowledges, and tells senders that the process is leaving', async () => {
    const { cluster, gossip, p, own, hit, warnings } = await startWithPeers()
    p.replicate.mockReturnValue({ isLeaving: true })
    await hit(own)
    const left = gossip.leave()
    await cluster.advanceByAsync(4900)
    expect(await p.ask('replicate', [])).toEqual({ isLeaving: true })
    await cluster.settle(left)
    expect(warnings).toEqual([expect.stringContaining('shutting down before its peers have received')])
  })
})
