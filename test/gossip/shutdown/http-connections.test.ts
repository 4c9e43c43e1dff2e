import { once } from 'node:events'
import { createServer, IncomingMessage, type Server, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { HttpConnections } from '../../../src/gossip/shutdown/http-connections.js'

afterEach(() => jest.useRealTimers())

const abandon = (server: Server, method: string, url: string): void => {
  const request = Object.assign(new IncomingMessage(new Socket()), { method, url })
  server.emit('connection', request.socket)
  server.emit('request', request, new ServerResponse(request))
  request.socket.emit('close')
}

test('HttpConnections tracks only the latest 1,000 responses whose clients have disconnected', () => {
  jest.useFakeTimers()
  const server = createServer().removeAllListeners('connection')
  const connections = HttpConnections.of(server)!
  for (let i = 0; i < 1005; i++) abandon(server, 'POST', `/${i}`)
  expect(jest.getTimerCount()).toBe(1000)
  const warn = jest.fn()
  connections.cutOff(warn)
  expect(warn.mock.calls).toEqual([[expect.stringContaining('(1000 in total): POST /5,')]])
})

test.each([
  ['GET', 2000],
  ['POST', 10_100],
])('shutdown stops waiting for an abandoned %s request after about %i ms', async (method, limitMs) => {
  jest.useFakeTimers()
  const server = createServer().removeAllListeners('connection')
  const connections = HttpConnections.of(server)!
  abandon(server, method, '/')
  const answered = jest.fn()
  void connections.untilAnswered().then(answered)
  await jest.advanceTimersByTimeAsync(limitMs - 200)
  expect(answered).not.toHaveBeenCalled()
  await jest.advanceTimersByTimeAsync(200)
  expect(answered).toHaveBeenCalled()
})

describe('a connection that another process has read from and handed over', () => {
  /** Stands in for the socket. Its client reads nothing until `read` is called. */
  const handOver = async (event: 'request' | 'upgrade', headers = '') => {
    jest.useFakeTimers({ doNotFake: ['nextTick'] })
    const server = createServer()
    const connections = HttpConnections.of(server)!
    let read = (): void => undefined
    const stream = new Duplex({
      read: () => undefined,
      writev(_, done) {
        socket.bytesWritten += 1
        read = done
      },
    })
    const socket = Object.assign(stream, { bytesRead: 0, bytesWritten: 0 })
    const arrived = once(server, event)
    server.emit('connection', socket)
    socket.unshift(`GET / HTTP/1.1\r\nHost: a\r\n${headers}\r\n`)
    const [, response] = (await arrived) as [IncomingMessage, ServerResponse]
    connections.endKeepAlive()
    connections.finish$(1000).subscribe()
    return { connections, socket, response, read: () => read() }
  }

  test('stays open while its request is running', async () => {
    const { socket } = await handOver('request')
    await jest.advanceTimersByTimeAsync(5000)
    expect(socket.destroyed).toBe(false)
  })

  test('stays open after an upgrade, although its client has sent nothing since', async () => {
    const { socket } = await handOver('upgrade', 'Connection: upgrade\r\nUpgrade: websocket\r\n')
    socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n')
    await jest.advanceTimersByTimeAsync(5000)
    expect(socket.destroyed).toBe(false)
  })

  test("delays the shutdown until its response has been sent, which `server.close` doesn't wait for", async () => {
    const { connections, response, read } = await handOver('request')
    response.end('a large download')
    const answered = jest.fn()
    void connections.untilAnswered().then(answered)
    await jest.advanceTimersByTimeAsync(5000)
    expect(answered).not.toHaveBeenCalled()
    read()
    await jest.advanceTimersByTimeAsync(200)
    expect(answered).toHaveBeenCalled()
  })

  test("is closed if it's an event stream, even on a runtime that doesn't keep the raw headers", async () => {
    const { socket, response } = await handOver('request')
    socket.bytesRead = 1
    response.setHeader('Content-Type', 'text/event-stream; charset=utf-8').flushHeaders()
    Object.assign(response, { _header: ' ' }) // as on Bun
    await jest.advanceTimersByTimeAsync(900)
    expect(socket.destroyed).toBe(false)
    await jest.advanceTimersByTimeAsync(300)
    expect(socket.destroyed).toBe(true)
  })
})
