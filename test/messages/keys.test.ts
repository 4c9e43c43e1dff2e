import { createGossip, type Gossip } from 'grapevine-rx'
import { type Connection, type Connections, createMessages, type Messages } from 'grapevine-rx/messages'
import { BehaviorSubject, filter, firstValueFrom, map, type Observable, take, toArray } from 'rxjs'
import { tcpConnections } from '../../src/messages/tcp.js'
import { generateKey } from '../../src/network/security/key.js'

const pace = { tuning: { roundIntervalMs: 50, heartbeatIntervalMs: 50 } }
const tcp = tcpConnections()
const started: Gossip[] = []
afterEach(() => Promise.all(started.splice(0).map((gossip) => gossip.stop())))

type Keys = readonly string[] | Observable<readonly string[]>

/** Two nodes, and all bytes that the first one writes. */
const pair = async (keys: Keys) => {
  const written: Buffer[] = []
  const open: { to: Parameters<Connections['connect']>[1]; connection: Connection }[] = []
  const tapped: Connections = {
    listen: tcp.listen,
    connect: (peer, to, events) => {
      const connection = tcp.connect(peer, to, events)
      open.push({ to, connection })
      const write = (bytes: Buffer): void => {
        written.push(bytes)
        connection.write(bytes)
      }
      return { ...connection, write }
    },
  }
  const start = async (name: string, connections?: Connections): Promise<Messages> => {
    const seeds = started.slice(0, 1).map(({ address }) => `127.0.0.1:${address.port}`)
    const gossip = createGossip({ cluster: 'keys', name, seeds, encryptionKeys: keys, ...pace })
    started.push(gossip)
    return createMessages(gossip, {}, connections && { connections })
  }
  const [a, b] = [await start('a', tapped), await start('b')]
  await firstValueFrom(a.peers$.pipe(filter(({ size }) => size === 1)))
  return { a, b, open, text: () => Buffer.concat(written).toString('latin1'), written }
}

const heard = (messages: Messages, count: number): Promise<unknown[]> =>
  firstValueFrom(
    messages.of$('x').pipe(
      map(({ value }) => value),
      take(count),
      toArray(),
    ),
  )

test.each([
  ['with keys nothing readable travels', [generateKey()], false],
  ['without keys it does', ['plain'], true],
])('%s', async (_title, keys, isReadable) => {
  const { a, b, text } = await pair(keys)
  const arrived = heard(b, 2)
  a.broadcast('x', 'a secret')
  a.send('b', 'x', Buffer.from('a secret'))
  expect(await arrived).toEqual(['a secret', Buffer.from('a secret')])
  expect(text().includes('secret')).toBe(isReadable)
})

test('keys change on open connections without a lost message', async () => {
  const [first, second] = [generateKey(), generateKey()]
  const keys = new BehaviorSubject<readonly string[]>(['plain', first])
  const { a, b, text, written, open } = await pair(keys)
  const lost: unknown[] = []
  a.lost$.subscribe((message) => lost.push(message))
  const steps = [[first, 'plain'], [first, second], [second, first], [second]] // prettier-ignore
  const arrived = heard(b, steps.length + 1)
  a.send('b', 'x', 'secret 0')
  await firstValueFrom(b.of$('x'))
  expect(text()).toContain('secret 0')
  written.length = 0
  for (const [i, step] of steps.entries()) {
    keys.next(step)
    const next = firstValueFrom(b.of$('x'))
    a.send('b', 'x', `secret ${i + 1}`)
    await next
  }
  expect(await arrived).toEqual(['secret 0', 'secret 1', 'secret 2', 'secret 3', 'secret 4'])
  expect([text().includes('secret'), lost, open.length]).toEqual([false, [], 1])
})

test('recorded and changed messages have no effect', async () => {
  const { a, b, written, open } = await pair([generateKey()])
  const values: unknown[] = []
  b.of$('x').subscribe(({ value }) => values.push(value))
  const arrived = heard(b, 1)
  a.send('b', 'x', 1)
  await arrived
  const record = [...written]
  const replay = (bytes: readonly Buffer[]): Promise<string> =>
    new Promise((resolve) => {
      const answers: Buffer[] = []
      const connection = tcp.connect('b', open[0]!.to, {
        connected: () => bytes.forEach(connection.write),
        received: (answer) => answers.push(answer),
        closed: () => resolve(String(answers[0])),
      })
    })
  expect(await replay(record)).toContain('there is a later connection')
  const changed = record.map((part) => Buffer.from(part))
  changed[0]![30]! ^= 1
  expect(await replay(changed)).toContain('changed or recorded')
  expect(await replay([Buffer.from([0, 0, 0, 6, 0, 0, 0, 2, 1, 0x5b])])).toContain('is required')
  expect(await replay([Buffer.from([0, 1, 0, 0])])).toContain('too many') // before a hello
  expect(values).toEqual([1])
})

test('a message that waits for its connection is encrypted if the node gets a key meanwhile', async () => {
  const key = generateKey()
  const keys = new BehaviorSubject(['plain', key])
  const { a, b, text } = await pair(keys)
  a.send('b', 'x', 'a secret')
  keys.next([key, 'plain'])
  expect(await heard(b, 1)).toEqual(['a secret'])
  expect(text()).not.toContain('secret')
})
