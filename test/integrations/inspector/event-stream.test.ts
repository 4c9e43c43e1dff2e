import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { Subject } from 'rxjs'
import { sendEvents } from '../../../src/integrations/inspector/routes.js'

test('a browser that does not read keeps its connection during a snapshot of many pages, and loses it when it falls further behind', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const browser = connect((server.address() as AddressInfo).port, '127.0.0.1')
  browser.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n')
  try {
    const [, response] = (await once(server, 'request')) as [unknown, ServerResponse]
    const messages = new Subject<object>()
    sendEvents(response, messages)
    const text = 'x'.repeat(1024 * 1024)
    for (let page = 0; page < 20; page++) messages.next({ text, hasMore: true })
    messages.next({ text })
    expect(response.destroyed).toBe(false)
    for (let change = 0; change < 20; change++) messages.next({ text })
    expect(response.destroyed).toBe(true)
  } finally {
    browser.destroy()
    server.close()
  }
})
