import { createServer, IncomingMessage, type Server, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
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
