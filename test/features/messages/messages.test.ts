import { createGossip, type Gossip, nssocketTransport, ValueError } from 'grapevine-rx'
import { createMessages, type Messages, type MessagesOptions } from 'grapevine-rx/messages'
import { filter, firstValueFrom, lastValueFrom, map, NEVER, of, take, toArray } from 'rxjs'

/** Short intervals keep the tests fast. */
const pace = { tuning: { roundIntervalMs: 50, heartbeatIntervalMs: 50 } }

interface Member {
  readonly gossip: Gossip<Record<string, never>>
  readonly messages: Messages
}

const members: Member[] = []
const started: Member['gossip'][] = []
afterEach(async () => {
  members.length = 0
  await Promise.all(started.splice(0).map((gossip) => gossip.stop()))
})

const join = async (name: string, options: MessagesOptions = {}): Promise<Member> => {
  const seeds = members.slice(0, 1).map(({ gossip }) => `127.0.0.1:${gossip.address.port}`)
  const gossip = createGossip({ cluster: 'messages', name, seeds, ...pace }) as unknown as Member['gossip']
  started.push(gossip)
  const member = { gossip, messages: createMessages(gossip, options) }
  members.push(member)
  await gossip.start()
  return member
}

/** Starts the named nodes, and waits until they all know each other's message endpoints. */
const joinAll = async (...names: readonly string[]): Promise<Messages[]> => {
  for (const name of names) await join(name)
  await allMeet()
  return members.map(({ messages }) => messages)
}

const allMeet = async (): Promise<void> => {
  const isKnown = (peers: ReadonlySet<string>): boolean => peers.size === members.length - 1
  await Promise.all(members.map(({ messages }) => firstValueFrom(messages.peers$.pipe(filter(isKnown)))))
}

const next = <T>(messages: Messages, topic: string, count: number): Promise<T[]> =>
  firstValueFrom(
    messages.of$<T>(topic).pipe(
      map(({ value }) => value),
      take(count),
      toArray(),
    ),
  )

test('a broadcast reaches every peer, but not its sender', async () => {
  const [a, b, c] = (await joinAll('a', 'b', 'c')) as [Messages, Messages, Messages]
  const own: unknown[] = []
  a.of$('chat').subscribe((message) => own.push(message))
  const heard = [b, c].map((messages) => firstValueFrom(messages.of$('chat')))
  a.broadcast('chat', { text: 'hello' })
  expect(await Promise.all(heard)).toEqual([
    { peer: 'a', value: { text: 'hello' } },
    { peer: 'a', value: { text: 'hello' } },
  ])
  expect(own).toEqual([])
})

test('messages from one sender arrive in order, without duplicates', async () => {
  const [a, b] = (await joinAll('a', 'b')) as [Messages, Messages]
  const numbers = Array.from({ length: 5000 }, (_, i) => i)
  const heard = next<number>(b, 'count', numbers.length)
  for (const number of numbers) {
    a.send('b', 'count', number)
    if (number % 100 === 0) await new Promise(setImmediate)
  }
  expect(await heard).toEqual(numbers)
})

test('binary values arrive with their bytes intact', async () => {
  const [a, b] = (await joinAll('a', 'b')) as [Messages, Messages]
  const heard = next<unknown>(b, 'file', 2)
  a.send('b', 'file', {
    name: 'x',
    parts: [Buffer.from([1, 2]), new Uint16Array([3]), Uint8Array.of(4).buffer],
    none: undefined,
  })
  a.send('b', 'file', Buffer.alloc(500_000, 7))
  const [file, large] = await heard
  expect(file).toEqual({
    name: 'x',
    parts: [Buffer.from([1, 2]), Buffer.from([3, 0]), Buffer.from([4])],
  })
  expect(Buffer.alloc(500_000, 7).equals(large as Buffer)).toBe(true)
})

describe('requests', () => {
  test("a handler's first emitted value answers both remote and local requests", async () => {
    const [a, b] = (await joinAll('a', 'b')) as [Messages, Messages]
    for (const messages of [a, b])
      messages.answer<number, string>('double', (n, { peer }) => of(`${peer}: ${2 * n}`, 'no'))
    expect(await lastValueFrom(a.request('b', 'double', 21))).toBe('a: 42')
    expect(await lastValueFrom(a.request('a', 'double', 4))).toBe('a: 8')
  })

  test('a request fails with UNAVAILABLE if the peer stops before answering', async () => {
    const [a, b] = (await joinAll('a', 'b')) as [Messages, Messages]
    const asked = new Promise<void>((resolve) => {
      b.answer('never', () => {
        resolve()
        return NEVER
      })
    })
    const failure = lastValueFrom(a.request('b', 'never', 1)).catch((error: unknown) => error)
    await asked
    await members[1]!.gossip.stop()
    expect(await failure).toMatchObject({ code: 'UNAVAILABLE' })
  })
})

test('a message to a peer that has called close() is reported on lost$', async () => {
  const [a, b] = (await joinAll('a', 'b')) as [Messages, Messages]
  const lost = firstValueFrom(a.lost$)
  void b.close()
  a.send('b', 'chat', 1)
  expect(await lost).toMatchObject({ peer: 'b', topic: 'chat' })
})

test("broadcast throws a ValueError for a value that's too large or wouldn't survive serialization", async () => {
  const { messages } = await join('a', { maxPayloadBytes: 5000 })
  const loop: Record<string, unknown> = {}
  loop['self'] = loop
  for (const value of [
    1n,
    loop,
    'x'.repeat(5000),
    { players: new Map() },
    new Date(0),
    NaN,
    [undefined],
    new URL('http://a'),
  ]) {
    expect(() => messages.broadcast('chat', value)).toThrow(ValueError)
  }
})

test("ready() explains why messaging can't start, even on a second attempt", async () => {
  const gossip = createGossip({ cluster: 'messages' }, { transport: { ...nssocketTransport(), isProtected: true } })
  await gossip.start()
  try {
    for (let attempt = 0; attempt < 2; attempt++)
      await expect(createMessages(gossip).ready()).rejects.toThrow('pass "encryptionKeys"')
  } finally {
    await gossip.stop()
  }
})

test('message streams complete when the node stops', async () => {
  const { gossip, messages } = await join('a')
  const ended = lastValueFrom(messages.of$('chat'), { defaultValue: 'end' })
  await gossip.leave()
  expect(await ended).toBe('end')
})
