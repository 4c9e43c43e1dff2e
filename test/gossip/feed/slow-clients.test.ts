import { EventEmitter, once } from 'node:events'
import { createServer, get, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import v8 from 'node:v8'
import { clusterFeed, type HttpResponse, sendEvents } from 'grapevine-rx'
import { SimulatedCluster } from 'grapevine-rx/testing'
import { NEVER, merge, of, share, Subject } from 'rxjs'

/** A response whose client reads only when told to. */
class Client {
  readonly req = { method: 'GET' }
  readonly writableEnded = false
  destroyed = false
  writableLength = 0
  text = ''
  readonly #events = new EventEmitter()

  constructor(readonly isReading: boolean) {
    clients.push(this)
  }

  get response(): HttpResponse {
    return this
  }

  writeHead(): void {}
  end(): void {}

  write(text: string): void {
    this.text += text
    if (!this.isReading) this.writableLength += text.length
  }

  on(event: string, listener: () => void): void {
    this.#events.on(event, listener)
  }

  readAll(): void {
    this.writableLength = 0
    this.#events.emit('drain')
  }

  destroy(): void {
    this.destroyed = true
    this.#events.emit('close')
  }
}

const clients: Client[] = []
afterEach(() => {
  for (const client of clients.splice(0)) client.destroy()
  jest.restoreAllMocks()
})

const MiB = 2 ** 20

describe('with a heap limit of 30 MiB, sendEvents', () => {
  beforeEach(() => {
    const statistics = { ...v8.getHeapStatistics(), heap_size_limit: 30 * MiB }
    jest.spyOn(v8, 'getHeapStatistics').mockReturnValue(statistics)
  })

  test('bounds stalled clients together, and keeps those that read or are only a little behind', () => {
    const messages = new Subject<string>()
    const stalled = Array.from({ length: 20 }, () => new Client(false))
    const reading = new Client(true)
    const lagging = new Client(false)
    for (const { response } of [reading, lagging, ...stalled]) sendEvents(response, messages)
    for (let i = 0; i < 200; i++) {
      messages.next('x'.repeat(20_000))
      lagging.writableLength = Math.min(lagging.writableLength, 50_000)
      const queued = stalled.reduce((sum, client) => sum + (client.destroyed ? 0 : client.writableLength), 0)
      expect(queued).toBeLessThan(7 * MiB)
    }
    expect([reading.destroyed, lagging.destroyed]).toEqual([false, false])
    expect(stalled.filter(({ destroyed }) => !destroyed)).toHaveLength(1)
  })

  test('counts what each small message costs, not only its text', () => {
    const messages = new Subject<number>()
    const client = new Client(false)
    sendEvents(client.response, messages)
    for (let i = 0; i < 20_000; i++) messages.next(1)
    expect(client.destroyed).toBe(false)
    for (let i = 0; i < 20_000; i++) messages.next(1)
    expect(client.destroyed).toBe(true)
  })

  test('gives clients a second to read a broadcast that exceeds the budget, as HTTP/2 and slow networks need', () => {
    const now = jest.spyOn(performance, 'now').mockReturnValue(0)
    const messages = new Subject<string>()
    const all = Array.from({ length: 200 }, () => new Client(false))
    for (const { response } of all) sendEvents(response, messages)
    const cutOffCount = (from: Client[]): number => from.filter(({ destroyed }) => destroyed).length
    messages.next('x'.repeat(100_000))
    messages.next('x'.repeat(50_000))
    expect(cutOffCount(all)).toBe(0)

    const reading = all.slice(0, 100)
    const stalled = all.slice(100)
    for (const client of reading) client.readAll()
    now.mockReturnValue(1000)
    messages.next('x'.repeat(100_000))
    expect([cutOffCount(reading), cutOffCount(stalled)]).toEqual([0, 100])
  })

  test.each([
    ['one large event', 50, 1, 1_000_000, 32 * MiB],
    ['a burst of small events', 200, 100, 1000, 10 * MiB],
  ])('disconnects healthy clients if %s would exhaust the memory', (_, clientCount, count, length, maxBytes) => {
    jest.spyOn(performance, 'now').mockReturnValue(0)
    const messages = new Subject<string>()
    const all = Array.from({ length: clientCount }, () => new Client(false))
    for (const { response } of all) sendEvents(response, messages)
    for (let i = 0; i < count; i++) messages.next('x'.repeat(length))
    const queued = all.reduce((sum, client) => sum + (client.destroyed ? 0 : client.writableLength), 0)
    expect(queued).toBeLessThan(maxBytes)
    expect(queued).toBeGreaterThan(maxBytes / 2)
  })

  test("keeps one copy of a large broadcast outside the heap, and never sends a client another's event", () => {
    const write = jest.spyOn(Client.prototype, 'write')
    const texts = ['é', 'é', 'ö'].map((letter) => letter.repeat(20_000))
    for (const message of texts) sendEvents(new Client(false).response, of(message))
    const chunks: unknown[] = write.mock.calls.map(([chunk]) => chunk)
    expect(chunks).toEqual(texts.map((message) => Buffer.from(`data: "${message}"\n\n`)))
    expect(chunks[1]).toBe(chunks[0])
  })

  test("doesn't keep asking for the heap's statistics within the budget, since Bun walks its heap to answer", () => {
    const client = new Client(false)
    const messages = new Subject<string>()
    sendEvents(client.response, messages)
    for (let i = 0; i < 20; i++) {
      client.readAll()
      messages.next('x'.repeat(MiB))
    }
    expect(jest.mocked(v8.getHeapStatistics).mock.calls.length).toBeLessThanOrEqual(1)
  })

  test("doesn't need process.getBuiltinModule", () => {
    jest.spyOn(process, 'getBuiltinModule').mockReturnValue(undefined)
    const onError = jest.fn()
    const client = new Client(false)
    sendEvents(client.response, of('x'.repeat(3 * MiB)), onError)
    expect([onError.mock.calls, client.destroyed]).toEqual([[], false])
  })

  test('keeps clients that read, even if one broadcast to all of them exceeds the budget', async () => {
    const messages = new Subject<string>()
    const server = createServer((_, response) => sendEvents(response, messages)).listen(0, '127.0.0.1')
    await once(server, 'listening')
    const connect = async (): Promise<IncomingMessage> => {
      const request = get({ host: '127.0.0.1', port: (server.address() as AddressInfo).port })
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      return response
    }
    const responses = await Promise.all(Array.from({ length: 200 }, connect))
    const bodies = Promise.allSettled(responses.map((response) => text(response)))
    messages.next('x'.repeat(40_000))
    messages.complete()
    const cutOff = (await bodies).filter(({ status }) => status === 'rejected')
    server.close()
    expect(cutOff.length).toBe(0)
  })
})

test("sendEvents keeps a client that fits in a heap limit that has grown, as Bun's does", () => {
  const statistics = jest.spyOn(v8, 'getHeapStatistics')
  const client = new Client(false)
  const messages = new Subject<string>()
  jest.isolateModules(() =>
    jest.requireActual<{ sendEvents: typeof sendEvents }>('grapevine-rx').sendEvents(client.response, messages),
  )
  for (const limitMiB of [15, 30, 45, 60]) {
    statistics.mockReturnValue({ ...v8.getHeapStatistics(), heap_size_limit: limitMiB * MiB })
    messages.next('x'.repeat(2 * MiB))
  }
  expect([client.destroyed, client.writableLength > 8 * MiB]).toEqual([false, true])
})

describe('a feed with a 2 MB snapshot', () => {
  const start = () => {
    const cluster = new SimulatedCluster()
    const ada = cluster.start('ada')
    for (let i = 0; i < 500; i++) ada.set(`key-${i}`, 'x'.repeat(4000))
    cluster.advanceBy(5000)
    return { cluster, ada, feed$: clusterFeed(ada, { keys: 'all' }) }
  }
  const keyCountOf = ({ text }: Client): number => new Set(text.match(/"key-\d+"/g)).size

  test('sends it only as fast as the client reads, even through operators', () => {
    const { cluster, ada, feed$ } = start()
    const client = new Client(false)
    sendEvents(client.response, merge(feed$, NEVER))
    cluster.advanceBy(5000)
    expect(client.writableLength).toBeLessThan(0.6 * MiB)
    ada.set('a-change', 'meanwhile')
    for (let i = 0; i < 10; i++) {
      client.readAll()
      cluster.advanceBy(5)
    }
    expect(keyCountOf(client)).toBe(500)
    cluster.advanceBy(100)
    expect(client.text).toContain('meanwhile')
  })

  test('stops waiting for a stalled client once 10,000 changes have piled up [slow]', () => {
    const { cluster, ada, feed$ } = start()
    const client = new Client(false)
    sendEvents(client.response, feed$)
    cluster.advanceBy(1000)
    for (let i = 0; i < 10_000; i++) ada.set(`new-${i}`, i)
    cluster.advanceBy(1000)
    expect(keyCountOf(client)).toBe(500)
  })

  test("doesn't wait for a stalled client if another client shares it", () => {
    const { cluster, feed$ } = start()
    const shared$ = feed$.pipe(share())
    const reading = new Client(true)
    const stalled = new Client(false)
    for (const { response } of [reading, stalled]) sendEvents(response, shared$)
    cluster.advanceBy(1000)
    expect(keyCountOf(reading)).toBe(500)
  })
})
