import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { isRight } from 'fp-ts/lib/Either.js'
import { lineOf, message } from './messages.js'
import { jsonCodec } from './json-codec.js'
import { closeAll, listening, next, problem, rawClient, rawServer } from './sockets.js'

afterEach(closeAll)

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
const bytesInUse = (): number => {
  collectGarbage()
  collectGarbage() // buffers are freed in the background, and a second collection waits for that to finish
  return process.memoryUsage().arrayBuffers
}

const hostileLines: readonly (readonly [what: string, line: string, kind: string])[] = [
  ['another event', '["weather",{"type":"digest"}]', 'wrong-shape'],
  ['an object', '{"type":"digest"}', 'wrong-shape'],
  ['an empty array', '[]', 'wrong-shape'],
  ['null', 'null', 'wrong-shape'],
  ['a number', '1e999', 'wrong-shape'],
  ['a string', '"pop"', 'wrong-shape'],
  ['our event without a message', '["grapevine"]', 'wrong-shape'],
  ['our event with an empty message', '["grapevine",]', 'wrong-shape'],
  ['our event with two messages', '["grapevine",{"type":"digest"},{"type":"digest"}]', 'not-json'],
  ['our event nested in itself', '["grapevine",["grapevine",{"type":"digest"}]]', 'wrong-shape'],
  ['a message with the wrong shape', '["grapevine",{"a":1}]', 'wrong-shape'],
  ['not JSON', 'GET / HTTP/1.1', 'wrong-shape'],
  ['truncated JSON', '["grapevine",{"type":', 'wrong-shape'],
  ['an empty line', '', 'wrong-shape'],
  ['a carriage return', '\r', 'wrong-shape'],
  ['control characters', '\0\u0001\u0002', 'wrong-shape'],
  ['deep nesting', `${'['.repeat(50_000)}${']'.repeat(50_000)}`, 'wrong-shape|not-json'],
]

describe('when it receives an invalid line, the transport', () => {
  test.each(hostileLines)('rejects it and keeps serving other clients (%s)', async (_what, line, kind) => {
    const node = await listening()
    const refused = next(node.transport.received$)
    const hostile = await rawClient(node.address)
    hostile.socket.write(`${line}\n`)

    expect((await refused).content).toMatchObject({
      _tag: 'Left',
      left: { kind: expect.stringMatching(kind) as string },
    })
    await hostile.closed

    const honest = await rawClient(node.address)
    const received = next(node.transport.received$)
    honest.socket.write(lineOf(message(1)))
    expect(isRight((await received).content)).toBe(true)
  })

  test("rejects it if it isn't UTF-8", async () => {
    const node = await listening()
    const refused = next(node.transport.received$)
    const hostile = await rawClient(node.address)
    hostile.socket.write(Buffer.from([0xff, 0xfe, 0xc0, 0x80, 0x0a]))
    expect((await refused).content).toMatchObject({ left: { kind: 'wrong-shape' } })
    await hostile.closed
  })

  test("sends a subscriber's synchronous reply, ignores later lines and closes the connection", async () => {
    const node = await listening()
    const hostile = await rawClient(node.address)
    const told: unknown[] = []
    node.transport.received$.subscribe(({ content, reply }) => {
      told.push(content)
      reply(message(7))
    })
    // The node should ignore all later lines, both in this segment and in the next.
    hostile.socket.write(`nonsense\n${lineOf(message(1))}${lineOf(message(2))}`)
    hostile.socket.write(lineOf(message(3)))

    expect(await hostile.heard).toBe(lineOf(message(7)))
    expect(told).toHaveLength(1)
  })

  test("doesn't parse it as JSON, or scan the thousands of lines after it in the same chunk", async () => {
    const node = await listening()
    const refused = next(node.transport.received$)
    const hostile = await rawClient(node.address)
    const parse = jest.spyOn(JSON, 'parse')
    const cut = jest.spyOn(Buffer.prototype, 'indexOf')
    try {
      hostile.socket.write('\n'.repeat(65_536))
      await refused
      await hostile.closed
      expect(parse).not.toHaveBeenCalled()
      expect(cut.mock.calls.length).toBeLessThan(100)
    } finally {
      parse.mockRestore()
      cut.mockRestore()
    }
  })

  test('delivers a reply even if the sender never stops sending', async () => {
    const node = await listening({ lingerMs: 200 })
    const hostile = await rawClient(node.address)
    node.transport.received$.subscribe(({ reply }) => reply(message(7)))
    const heard = new Promise<string>((resolve) => {
      hostile.socket.once('data', (chunk: Buffer) => resolve(chunk.toString()))
    })
    // The flood has no newlines, so a node that kept reading would buffer all of it.
    const flood = (): void => {
      while (hostile.socket.writable && hostile.socket.write(Buffer.alloc(65_536, 'x')));
    }
    hostile.socket.on('drain', flood)
    hostile.socket.write('nonsense\n')
    flood()
    expect(await heard).toBe(lineOf(message(7)))
    await hostile.closed
  })

  test('delivers a large reply even if the sender is slow to read it [slow]', async () => {
    const codec = jsonCodec(30_000_000)
    const node = await listening({ lingerMs: 10_000, maxQueuedBytes: 100_000_000 }, codec)
    const answer = message(7, 'x'.repeat(20_000_000))
    const hostile = await rawClient(node.address)
    hostile.socket.pause()
    const refused = next(node.transport.received$)
    node.transport.received$.subscribe(({ reply }) => reply(answer))
    hostile.socket.write('nonsense\n')
    await refused
    hostile.socket.resume()
    expect((await hostile.heard) === lineOf(answer)).toBe(true)
  })

  test('discards all further data on that connection [slow]', async () => {
    const node = await listening({ lingerMs: 60_000, stallTimeoutMs: 60_000 })
    const hostile = await rawClient(node.address, { allowHalfOpen: true })
    const chunk = Buffer.alloc(1_048_576, 'x')
    const write = (bytes: Buffer | string): Promise<void> =>
      new Promise((resolve) => hostile.socket.write(bytes, () => resolve()))
    await write('nonsense\n')
    await write(chunk)
    const before = bytesInUse()
    for (let i = 0; i < 100; i++) await write(chunk)
    expect(bytesInUse() - before).toBeLessThan(30_000_000)
  })

  test('destroys the socket even if the sender never closes it', async () => {
    const node = await listening({ lingerMs: 20, stallTimeoutMs: 1_000_000 })
    const refused = next(node.transport.received$)
    const hostile = await rawClient(node.address, { allowHalfOpen: true })
    hostile.socket.write('nonsense\n')
    await refused
    // The client only notices that the node has destroyed the socket when it writes.
    const writing = setInterval(() => hostile.socket.write('x'), 5)
    await hostile.closed
    clearInterval(writing)
  })

  test("closes the connection even if it's an outbound one", async () => {
    const server = await rawServer()
    const node = await listening()
    const refused = next(node.transport.received$)
    node.transport.send(server.address, message(1))
    await server.connections(1)
    server.accepted[0]!.socket.write('["weather",1]\n')
    expect((await refused).content).toMatchObject({ left: { kind: 'wrong-shape' } })
    await server.accepted[0]!.closed

    node.transport.send(server.address, message(2))
    await server.connections(2)
  })
})

describe('when a connection closes, the transport', () => {
  test('drops an unterminated last line even if it would parse, and reports it as stalled', async () => {
    const node = await listening()
    const told: unknown[] = []
    node.transport.received$.subscribe(({ content }) => told.push(content))
    const cut = problem(node, 'stalled')
    const raw = await rawClient(node.address)
    raw.socket.end(lineOf(message(1)) + lineOf(message(2)).slice(0, -1))
    expect(await cut).toMatchObject({ outbound: false, detail: 'the connection closed in the middle of a message' })
    await raw.closed
    expect(told).toMatchObject([{ right: message(1) }])
  })

  test('reports no problem if the last line was complete', async () => {
    const node = await listening()
    const told: unknown[] = []
    node.transport.received$.subscribe((received) => told.push(received))
    const problems: unknown[] = []
    node.transport.problems$.subscribe((one) => problems.push(one))
    const raw = await rawClient(node.address)
    raw.socket.end(lineOf(message(1)))
    await raw.closed
    await node.transport.close()
    expect(told).toHaveLength(1)
    expect(problems).toEqual([])
  })
})

describe('a codec that throws', () => {
  test('closes the connection and reports a problem, without crashing the process', async () => {
    const codec = {
      ...jsonCodec(),
      decode: () => {
        throw new Error('no codec does this')
      },
    }
    const node = await listening({}, codec)
    const told = problem(node, 'socket-error')
    const raw = await rawClient(node.address)
    raw.socket.write(lineOf(message(1)))
    expect((await told).detail).toContain('no codec does this')
    await raw.closed
  })
})

describe('the message size limit', () => {
  test('closes an inbound connection that sends an endless line', async () => {
    const codec = jsonCodec(100_000)
    const node = await listening({}, codec)
    const told = problem(node, 'oversized')
    const hostile = await rawClient(node.address)
    const chunk = Buffer.alloc(65_536, 'x')
    const flood = (): void => {
      while (hostile.socket.writable && hostile.socket.write(chunk));
    }
    hostile.socket.on('drain', flood)
    flood()
    expect(await told).toMatchObject({ kind: 'oversized', outbound: false })
    await hostile.closed
  })

  test('closes an outbound connection that receives an endless line', async () => {
    const server = await rawServer()
    const node = await listening({}, jsonCodec(1_000))
    const told = problem(node, 'oversized')
    node.transport.send(server.address, message(1))
    await server.connections(1)
    server.accepted[0]!.socket.write('x'.repeat(10_000))
    expect(await told).toMatchObject({ outbound: true })
    await server.accepted[0]!.closed
  })

  test('allows a message of exactly the maximum size', async () => {
    const exact = Buffer.byteLength(JSON.stringify(message(1, 'é'.repeat(500))))
    const node = await listening({}, jsonCodec(exact))
    const received = next(node.transport.received$)
    const honest = await rawClient(node.address)
    honest.socket.write(lineOf(message(1, 'é'.repeat(500))))
    expect(isRight((await received).content)).toBe(true)
  })

  test('drops an oversized message at the sender, and delivers the next one on the same connection', async () => {
    const node = await listening({}, jsonCodec(1_000))
    const other = await listening()
    const received = next(other.transport.received$)
    const told = problem(node, 'oversized')
    node.transport.send(other.address, message(1, 'x'.repeat(1_000)))
    node.transport.send(other.address, message(2))
    expect(await told).toMatchObject({ kind: 'oversized', outbound: true })
    const { content, from } = await received
    expect(content).toMatchObject({ right: message(2) })

    // Repeat now that a connection is open. A new connection would have a different source port.
    const receivedAgain = next(other.transport.received$)
    node.transport.send(other.address, message(3, 'x'.repeat(1_000)))
    node.transport.send(other.address, message(4))
    expect(await receivedAgain).toMatchObject({ from, content: { right: message(4) } })
  })
})
