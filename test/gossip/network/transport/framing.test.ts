import { execaSync } from 'execa'
import * as fc from 'fast-check'
import { right } from 'fp-ts/lib/Either.js'
import nssocket from 'nssocket'
import { binaryFrame, FrameReader } from '../../../../src/gossip/network/transport/tcp/frame.js'
import { fromLine, toLine } from '../../../../src/gossip/network/transport/tcp/lines.js'
import { sourceFlags } from '../../../support/node-flags.js'
import { lineOf, message } from './messages.js'
import { closeAll, listening, rawClient, rawServer, several } from './sockets.js'

afterEach(closeAll)

const exchanges = (received: readonly { content: unknown }[]): unknown[] =>
  received.map(({ content }) => (content as { right: { exchange: number } }).right.exchange)

describe('the TCP transport', () => {
  test('reads many messages from a single TCP segment', async () => {
    const node = await listening()
    const told = several(node.transport.received$, 100)
    const raw = await rawClient(node.address)
    raw.socket.write(Array.from({ length: 100 }, (_, i) => lineOf(message(i))).join(''))
    expect(exchanges(await told)).toEqual(Array.from({ length: 100 }, (_, i) => i))
  })

  test('reassembles messages that are split in the middle of multi-byte characters', async () => {
    const node = await listening()
    const told = several(node.transport.received$, 2)
    const raw = await rawClient(node.address)
    const padding = 'ünïcødé-日本語-🍇'
    const bytes = Buffer.from(lineOf(message(1, padding)) + lineOf(message(2, padding)))
    for (const byte of bytes) {
      // Write one byte per system call. The kernel may still merge segments.
      await new Promise<void>((resolve) => raw.socket.write(Buffer.of(byte), () => setImmediate(resolve)))
    }
    const received = await told
    expect(received.map(({ content }) => content)).toMatchObject([
      { right: message(1, padding) },
      { right: message(2, padding) },
    ])
  })

  test('writes a message as one line with the event name and the encoded text', async () => {
    const server = await rawServer()
    const node = await listening()
    node.transport.send(server.address, message(1, 'π'))
    node.transport.send(server.address, message(2))
    await server.connections(1)
    await node.transport.close()
    expect(await server.accepted[0]!.heard).toBe(lineOf(message(1, 'π')) + lineOf(message(2)))
  })

  test('exchanges messages with an nssocket client that uses the default encoding', async () => {
    const node = await listening()
    node.transport.received$.subscribe(({ content, reply }) => 'right' in content && reply(content.right))
    const { socket } = await rawClient(node.address)
    const client = new nssocket.NsSocket(socket, { type: 'tcp4' } as never)
    client.send(['grapevine'], message(1))
    const send = jest.spyOn(nssocket.NsSocket.prototype, 'send')
    expect(await new Promise((resolve) => client.data(['grapevine'], resolve))).toEqual(message(1))
    expect(send).toHaveBeenCalledTimes(1)
    send.mockRestore()
  })
})

test("tests load nssocket with this package's patches applied", () => {
  expect(String(Reflect.get(nssocket.NsSocket.prototype, 'send'))).toContain('message = Buffer.from(')
})

test('child processes started by tests also load the patched nssocket [slow]', () => {
  const script = "import('nssocket').then(({ default: { NsSocket } }) => console.log(String(NsSocket.prototype.send)))"
  const { stdout: printed } = execaSync(process.execPath, [...sourceFlags, '--eval', script])
  expect(printed).toContain('message = Buffer.from(')
})

const bytes = fc.uint8Array({ maxLength: 12 }).map((array) => Buffer.from(array))

test('fromLine reverses toLine for both text and bytes', async () => {
  const text = fc.json().map((json) => `{"a":${json}}`)
  await fc.assert(
    fc.property(fc.oneof(text, bytes), (encoded) => expect(fromLine(toLine(encoded))).toEqual(right(encoded))),
  )
})

describe('FrameReader', () => {
  test('returns lines and binary frames up to the first oversized one, however the stream is chunked', async () => {
    const line = fc.stringMatching(/^[a-c]{0,17}$/).map((text) => Buffer.from(`${text}\n`))
    const frame = fc.oneof(
      line,
      bytes.map((content) => binaryFrame([content])),
    )
    await fc.assert(
      fc.property(
        fc.array(frame),
        fc.integer({ min: 1, max: 20 }),
        fc.integer({ min: 8, max: 20 }),
        (frames, chunkBytes, limit) => {
          const stream = Buffer.concat(frames)
          const reader = new FrameReader(limit)
          const read: Buffer[] = []
          let fits = true
          for (let i = 0; fits && i < stream.length; i += chunkBytes) {
            fits = reader.read(stream.subarray(i, i + chunkBytes), (one) => read.push(one) > 0)
          }
          const tooLong = frames.findIndex(({ length }) => length > limit)
          expect(fits).toBe(tooLong === -1)
          expect(read).toEqual(fits ? frames : frames.slice(0, tooLong))
        },
      ),
    )
  })

  test('rejects an oversized binary frame as soon as it reads the header', () => {
    expect(new FrameReader(100).read(binaryFrame([Buffer.alloc(1000)]).subarray(0, 5), () => true)).toBe(false)
  })

  test('stops reading when the callback returns false', () => {
    const lines: string[] = []
    const chunk = Buffer.from('a\nb\nc\nfar too long a line\n')
    expect(new FrameReader(8).read(chunk, (line) => lines.push(String(line)) < 2)).toBe(true)
    expect(lines).toEqual(['a\n', 'b\n'])
  })

  test("doesn't let a small frame retain the buffer of a preceding large frame", () => {
    const reader = new FrameReader(2_000_000)
    const frames: Buffer[] = []
    for (const chunk of ['x'.repeat(1_000_000), '\nsmall\n'])
      reader.read(Buffer.from(chunk), (one) => frames.push(one) > 0)
    expect(String(frames[1])).toBe('small\n')
    expect(frames[1]?.buffer.byteLength).toBeLessThan(100_000)
  })

  test('allocates less than three times the size of a line that arrives byte by byte', () => {
    const allocate = jest.spyOn(Buffer, 'allocUnsafeSlow')
    const reader = new FrameReader(100_000)
    const byte = Buffer.from('x')
    while (reader.read(byte, () => true));
    const allocated = allocate.mock.calls.reduce((sum, [size]) => sum + size, 0)
    allocate.mockRestore()
    expect(reader.pendingBytes).toBe(100_000)
    expect(allocated).toBeLessThan(300_000)
  })
})
