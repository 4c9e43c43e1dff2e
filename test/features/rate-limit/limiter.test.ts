import { hitsOf } from '../../../src/features/rate-limit/counter.js'
import { decodeGroups, keyOf } from '../../../src/features/rate-limit/protocol.js'
import { counterWith, silence, startWithPeers } from './scripted-peers.js'

/** With a tolerance of 1, the allowance is 2. */
const start = async (tolerance: number) => {
  const setup = await startWithPeers({ tolerance })
  const { store, p, remote } = setup
  /** Counts a hit, and tells whether its request waits for the owner. */
  const waits = (): Promise<boolean> =>
    Promise.race([
      store.increment(remote).then(() => false),
      new Promise<boolean>((resolve) => setImmediate(resolve, true)),
    ])
  /** The updates that the owner has received, each as its command and the number of hits that it reports. */
  const received = (): string[] =>
    p.update.mock.calls
      .flat(2)
      .filter(({ key }) => key === keyOf(remote))
      .map(({ command, admitted }) => `${command.kind} ${hitsOf(decodeGroups(admitted, 0))}`)
  return { ...setup, waits, received }
}

test('the requests of one turn reach their owner in one batch', async () => {
  const { cluster, store, p, remote } = await start(0)
  await cluster.settle(Promise.all([store.increment(remote), store.increment(remote)]))
  expect(p.update).toHaveBeenCalledTimes(1)
})

test('a request waits for the owner beyond the allowance, which includes hits in flight, and beyond the limit', async () => {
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

test("an estimate is the owner's answer plus the hits that the answer lacks", async () => {
  const { cluster, store, remote, hit } = await start(1)
  await cluster.settle(Promise.all([store.get(remote), store.increment(remote)]))
  expect(await hit(remote)).toBe(3)
})

test('admitted hits are sent after 250 ms, and again until the owner accepts them', async () => {
  const { cluster, p, waits, received } = await start(1)
  p.update.mockReturnValueOnce(['later'])
  await waits()
  await cluster.advanceByAsync(249)
  expect(received()).toEqual([])
  await cluster.advanceByAsync(1000)
  expect(received()).toEqual(['read 1', 'read 1'])
})

test('a store that closes sends its hits at once, and has no allowance any more', async () => {
  const { cluster, store, waits, received } = await start(1)
  await waits()
  void store.close()
  await cluster.advanceByAsync(10)
  expect([received(), await waits()]).toEqual([['read 1'], true])
})

test('hits that have timed out are not sent again, and no request waits until the owner answers a probe', async () => {
  const { cluster, p, waits, received, warnings } = await start(0)
  p.update.mockImplementationOnce(silence).mockImplementationOnce(silence).mockReturnValueOnce(['later'])
  await waits()
  await cluster.advanceByAsync(1001)
  expect(await waits()).toBe(false)
  await cluster.advanceByAsync(2000)
  expect(received()).toEqual(['increment 0', 'read 0', 'read 0', 'read 0', 'read 1'])
  expect([await waits(), warnings.length]).toEqual([true, 1])
})

test('a request that the owner keeps postponing ends within timeoutMs, and its hit is sent later', async () => {
  const { cluster, store, p, remote, received } = await start(0)
  for (const [from, to] of ['ap', 'pa']) cluster.network.setLink(from!, to!, { latencyMs: 100 })
  p.update.mockImplementation((updates) =>
    updates.map(({ command }) => (command.kind === 'read' ? { addedHits: 0, counter: '' } : 'later')),
  )
  await cluster.settle(store.increment(remote), 1000)
  await cluster.advanceByAsync(1000)
  expect(received().at(-1)).toBe('read 1')
})

test('a leave waits for a request that pauses between two attempts', async () => {
  const { cluster, gossip, p, waits, received } = await start(0)
  for (let i = 0; i < 6; i++) p.update.mockReturnValueOnce(['later'])
  await waits()
  await cluster.settle(gossip.leave())
  expect(received()).toHaveLength(7)
})

test('a hit goes to the next owner if its owner ends without an answer', async () => {
  const { cluster, p, remote, waits, hit, warnings } = await start(0)
  p.update.mockImplementation(silence)
  await waits()
  await cluster.advanceByAsync(10)
  await cluster.settle(p.gossip.leave({ timeoutMs: 0 }))
  await cluster.advanceByAsync(1000)
  expect([await hit(remote), warnings]).toEqual([2, []])
})

test('a key that 10,000 others evict sends its hits at once, and gets no new allowance [slow]', async () => {
  const { cluster, store, waits, received } = await start(1)
  await waits()
  for (let i = 0; i < 10_000; i++) void store.increment(String(i))
  expect(await waits()).toBe(true)
  await cluster.advanceByAsync(10)
  expect(received()).toEqual(['read 1', 'increment 0'])
})

test('a process keeps the unsent hits of at most 20,000 keys for a silent owner [slow]', async () => {
  const { cluster, store, p, own, remote, hit } = await start(0)
  p.update.mockImplementationOnce(silence).mockImplementationOnce(silence)
  await hit(remote)
  await hit(own)
  for (let i = 0; i < 50_000; i++) void store.increment(String(i))
  await cluster.advanceByAsync(2000)
  expect(p.update.mock.calls.flat(2).filter(({ admitted }) => admitted.length > 0)).toHaveLength(20_000)
})

test('1,100 replaced members take away the allowance only until their window has passed [slow]', async () => {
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
