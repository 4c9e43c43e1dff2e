import { createGossip } from '../../../src/gossip/index.js'
import { inspect } from '../../../src/integrations/inspector/index.js'

const token = 'a-token-of-more-than-sixteen-letters'

test('only a browser that opens a page gets the login page, and other clients get JSON', async () => {
  await using gossip = createGossip({ cluster: 'login' })
  await using inspector = await inspect(gossip, { token })
  const answerTo = async (method: string, path: string, accept: string) => {
    const { status, headers } = await fetch(inspector.url + path, { method, headers: { accept } })
    return `${status} ${headers.get('content-type')?.split(';')[0]}`
  }
  expect(await answerTo('GET', '', 'text/html,*/*')).toBe('401 text/html')
  expect(await answerTo('GET', 'metrics', 'text/html,*/*')).toBe('401 text/html')
  expect(await answerTo('GET', 'metrics', '*/*')).toBe('401 application/json')
  expect(await answerTo('POST', 'leave', 'text/html,*/*')).toBe('401 application/json')
  expect(await answerTo('GET', 'nothing', 'text/html,*/*')).toBe('404 application/json')
})

test('a login accepts a token that was pasted with white space around it', async () => {
  await using gossip = createGossip({ cluster: 'login' })
  await using inspector = await inspect(gossip, { token })
  const headers = { authorization: `Basic ${btoa(`me: ${token}\n`)}` }
  expect((await fetch(`${inspector.url}metrics`, { headers })).status).toBe(200)
})
