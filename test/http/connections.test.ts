import { createServer, IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { HttpConnections } from '../../src/http/connections.js'

afterEach(() => jest.useRealTimers())

test('a server keeps only the latest 1,000 responses whose clients have gone', () => {
  jest.useFakeTimers()
  const server = createServer().removeAllListeners('connection')
  const connections = HttpConnections.of(server)!
  for (let i = 0; i < 1005; i++) {
    const request = Object.assign(new IncomingMessage(new Socket()), { method: 'POST', url: `/${i}` })
    server.emit('connection', request.socket)
    server.emit('request', request, new ServerResponse(request))
    request.socket.emit('close')
  }
  expect(jest.getTimerCount()).toBe(1000)
  const warn = jest.fn()
  connections.cutOff(warn)
  expect(warn.mock.calls).toEqual([[expect.stringContaining('(1000 in all): POST /5,')]])
})
