import { createGossip, type Gossip, UnknownKeyError, ValueError } from 'grapevine-rx'
import { createMessages } from 'grapevine-rx/messages'
import * as t from 'io-ts'
import { filter, firstValueFrom, lastValueFrom, of } from 'rxjs'

const started: Gossip[] = []
afterEach(() => Promise.all(started.splice(0).map((gossip) => gossip.stop())))

const start = async (name: string): Promise<Gossip> => {
  const seeds = started.slice(0, 1).map(({ address }) => `127.0.0.1:${address.port}`)
  const gossip = createGossip({ cluster: 'schema', name, seeds, tuning: { roundIntervalMs: 50 } })
  started.push(gossip)
  await gossip.start()
  return gossip
}

test('a schema gives messages static types, and is validated on both send and receive', async () => {
  const price = { request: t.string, response: t.number }
  const a = createMessages(await start('a'), { schema: { chat: t.string, price } })
  const b = createMessages(await start('b')) // has no schema, so it can send anything
  await firstValueFrom(b.peers$.pipe(filter(({ size }) => size === 1)))

  // @ts-expect-error -- not a string
  expect(() => a.broadcast('chat', 1)).toThrow(ValueError)
  // @ts-expect-error -- not in the schema
  expect(() => a.of$('rumor')).toThrow(UnknownKeyError)

  // @ts-expect-error -- the topic of a message takes no requests
  a.request('b', 'chat', 'hello')

  const heard = firstValueFrom(a.of$('chat'))
  const lost = firstValueFrom(a.lost$)
  b.broadcast('chat', 42)
  b.broadcast('chat', 'hello')
  const { value }: { value: string } = await heard
  expect(value).toBe('hello')
  expect(await lost).toMatchObject({ peer: 'b', topic: 'chat', reason: 'invalid', detail: 'expected string' })

  // @ts-expect-error -- a list is not a number
  a.answer('price', () => [1]).unsubscribe()
  // @ts-expect-error -- a stream of strings
  a.answerStream('price', () => of('1')).unsubscribe()
  b.answerStream('price', () => of(1, 'two', 3))
  const prices: number[] = []
  await expect(a.stream('b', 'price', 'tea').forEach((one) => prices.push(one))).rejects.toThrow('failed validation')
  expect(prices).toEqual([1])

  a.answer('price', (sku) => sku.length)
  expect(await lastValueFrom(b.request('a', 'price', 'apple'))).toBe(5)
  await expect(lastValueFrom(b.request('a', 'price', 7))).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    isRetrySafe: true,
  })
})

test('a request succeeds if its response type is void and its handler returns nothing', async () => {
  const schema = { charge: { request: t.number, response: t.void } }
  const a = createMessages(await start('a'), { schema })
  const b = createMessages(await start('b'), { schema })
  const charged: number[] = []
  a.answer('charge', (amount) => void charged.push(amount))
  await expect(lastValueFrom(b.request('a', 'charge', 5))).resolves.toBeUndefined()
  expect(charged).toEqual([5])
})
