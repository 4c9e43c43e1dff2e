import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { sendEvents } from 'grapevine-rx'
import { Subject } from 'rxjs'
import { cleanUp, closeAll } from '../network/transport/sockets.js'

afterEach(closeAll)

/** The request of a browser that reads nothing. */
const request = async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const browser = connect((server.address() as AddressInfo).port, '127.0.0.1')
  cleanUp(() => void server.close())
  cleanUp(() => void browser.destroy())
  browser.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
  return { browser, response, messages: new Subject<object>() }
}

const text = 'x'.repeat(1024 * 1024)

test('a browser that does not read keeps its connection during a snapshot of many pages, and loses it when it falls further behind', async () => {
  const { response, messages } = await request()
  sendEvents(response, messages)
  for (let page = 0; page < 20; page++) messages.next({ kind: 'changes', text, hasMore: true })
  messages.next({ kind: 'changes', text })
  expect(response.destroyed).toBe(false)
  for (let change = 0; change < 20; change++) messages.next({ kind: 'search results', text, hasMore: true })
  expect(response.destroyed).toBe(true)
  await once(response, 'close')
  expect(messages.observed).toBe(false)
})

test('sendEvents does not subscribe for a browser that has already gone', async () => {
  const { browser, response, messages } = await request()
  browser.destroy()
  await once(response, 'close')
  sendEvents(response, messages)
  expect(messages.observed).toBe(false)
})

test('sendEvents reports a message that is not JSON, and disconnects the browser', async () => {
  const { response, messages } = await request()
  const errors: string[] = []
  sendEvents(response, messages, (error) => errors.push(String(error)))
  messages.next({ count: 1n })
  expect([errors, response.destroyed]).toEqual([[expect.stringContaining('BigInt')], true])
})

test('the messages that precede an error arrive, and the response stays incomplete', async () => {
  const { browser, response, messages } = await request()
  sendEvents(response, messages, () => {})
  messages.next({ text })
  messages.next({ row: 2 })
  messages.error(new Error('the import has failed'))
  const received = (await browser.toArray()).join('')
  expect(received.slice(-50)).toContain('data: {"row":2}\n\n')
  expect(received.endsWith('\r\n0\r\n\r\n')).toBe(false)
})

test('a browser that does not read loses its connection 5 s after an error', async () => {
  const { response, messages } = await request()
  sendEvents(response, messages, () => {})
  messages.next({ text })
  jest.useFakeTimers({ doNotFake: ['nextTick'] })
  messages.error(new Error('the import has failed'))
  jest.advanceTimersByTime(5000)
  jest.useRealTimers()
  expect(response.destroyed).toBe(true)
})
