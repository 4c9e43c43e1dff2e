import { hitsOf } from '../../../src/features/rate-limit/counter.js'
import { decodeGroups, keyOf } from '../../../src/features/rate-limit/protocol.js'
import { counterWith, silence, startWithPeers } from './scripted-peers.js'

/** Starts a store with scripted peers. A tolerance of 1 gives it an allowance of 2 hits. */
const start = async (tolerance: number) => {
  const setup = await startWithPeers({ tolerance })
  const { store, p, remote } = setup
  /** Counts a hit, and returns whether the request had to wait for the owner. */
  const waits = (): Promise<boolean> =>
    Promise.race([
      store.increment(remote).then(() => false),
      new Promise<boolean>((resolve) => setImmediate(resolve, true)),
    ])
  /** Returns the updates that the owner has received, each as its command and the number of hits it reports. */
  const received = (): string[] =>
    p.update.mock.calls
      .flat(2)
      .filter(({ key }) => key === keyOf(remote))
      .map(({ command, admitted }) => `${command.kind} ${hitsOf(decodeGroups(admitted, 0))}`)
  return { ...setup, waits, received }
}

test('requests made in the same turn reach their owner in one batch', async () => {
  const { cluster, store, p, remote } = await start(0)
  await cluster.settle(Promise.all([store.increment(remote), store.increment(remote)]))
  expect(p.update).toHaveBeenCalledTimes(1)
})

test('a request waits for the owner once the allowance (counting in-flight hits) or the limit is used up', async () => {
  const { cluster, p, waits } = await start(1)
  p.update.mockImplementation((updates) => updates.map(() => ({ addedHits: 1, counter: counterWith(3) })))
  expect([await waits(), await waits(), await waits(), await waits()]).toEqual([false, false, true, true])
  await cluster.advanceByAsync(100)
  expect([await waits(), await waits()]).toEqual([false, true])
})

test('a blocked client gets no allowance, even after its hits have left the window', async () => {
  const { cluster, store, p, remote, waits } = await start(1)
  p.update.mockReturnValue([{ addedHits: 0, counter: '7,2,60000,0,0,5' }])
  await cluster.settle(store.get(remote))
  expect(await waits()).toBe(true)
})

test("an estimate is the owner's answer plus any hits that the answer doesn't include yet", async () => {
  const { cluster, store, remote, hit } = await start(1)
  await cluster.settle(Promise.all([store.get(remote), store.increment(remote)]))
  expect(await hit(remote)).toBe(3)
})

test('admitted hits are sent after 250 ms, and resent until the owner accepts them', async () => {
  const { cluster, p, waits, received } = await start(1)
  p.update.mockReturnValueOnce(['later'])
  await waits()
  await cluster.advanceByAsync(249)
  expect(received()).toEqual([])
  await cluster.advanceByAsync(1000)
  expect(received()).toEqual(['read 1', 'read 1'])
})

test('a closing store sends its hits immediately and gives up its allowance', async () => {
  const { cluster, store, waits, received } = await start(1)
  await waits()
  void store.close()
  await cluster.advanceByAsync(10)
  expect([received(), await waits()]).toEqual([['read 1'], true])
})

test("after a timeout, hits aren't resent and requests stop waiting until the owner answers a probe", async () => {
  const { cluster, p, waits, received, warnings } = await start(0)
  p.update.mockImplementationOnce(silence).mockImplementationOnce(silence).mockReturnValueOnce(['later'])
  await waits()
  await cluster.advanceByAsync(1001)
  expect(await waits()).toBe(false)
  await cluster.advanceByAsync(2000)
  expect(received()).toEqual(['increment 0', 'read 0', 'read 0', 'read 0', 'read 1'])
  expect([await waits(), warnings.length]).toEqual([true, 1])
})

test('a request that the owner keeps postponing resolves within timeoutMs, and its hit is sent later', async () => {
  const { cluster, store, p, remote, received } = await start(0)
  for (const [from, to] of ['ap', 'pa']) cluster.network.setLink(from!, to!, { latencyMs: 100 })
  p.update.mockImplementation((updates) =>
    updates.map(({ command }) => (command.kind === 'read' ? { addedHits: 0, counter: '' } : 'later')),
  )
  await cluster.settle(store.increment(remote), 1000)
  await cluster.advanceByAsync(1000)
  expect(received().at(-1)).toBe('read 1')
})

test('leave() waits for a request that is backing off between attempts', async () => {
  const { cluster, gossip, p, waits, received } = await start(0)
  for (let i = 0; i < 6; i++) p.update.mockReturnValueOnce(['later'])
  await waits()
  await cluster.settle(gossip.leave())
  expect(received()).toHaveLength(7)
})

test('a hit goes to the next owner if its owner leaves without answering', async () => {
  const { cluster, p, remote, waits, hit, warnings } = await start(0)
  p.update.mockImplementation(silence)
  await waits()
  await cluster.advanceByAsync(10)
  await cluster.settle(p.gossip.leave({ timeoutMs: 0 }))
  await cluster.advanceByAsync(1000)
  expect([await hit(remote), warnings]).toEqual([2, []])
})

test('a key evicted by 10,000 others has its hits sent immediately, and gets no new allowance [slow]', async () => {
  const { cluster, store, waits, received } = await start(1)
  await waits()
  for (let i = 0; i < 10_000; i++) void store.increment(String(i))
  expect(await waits()).toBe(true)
  await cluster.advanceByAsync(10)
  expect(received()).toEqual(['read 1', 'increment 0'])
})

test('a process buffers unsent hits for at most 20,000 keys while an owner is unresponsive [slow]', async () => {
  const { cluster, store, p, own, remote, hit } = await start(0)
  p.update.mockImplementationOnce(silence).mockImplementationOnce(silence)
  await hit(remote)
  await hit(own)
  for (let i = 0; i < 50_000; i++) void store.increment(String(i))
  await cluster.advanceByAsync(2000)
  expect(p.update.mock.calls.flat(2).filter(({ admitted }) => admitted.length > 0)).toHaveLength(20_000)
})

test('the allowance is withheld for only one window after a member is replaced 1,100 times [slow]', async () => {
  const { cluster, p, waits } = await start(1)
  for (let id = 1; id <= 1100; id++) {
    p.register({ id })
    cluster.advanceBy(100)
  }
  await cluster.advanceByAsync(50_000)
  expect(await waits()).toBe(true)
  await cluster.advanceByAsync(15_000)
  expect(await waits()).toBe(false)
})
