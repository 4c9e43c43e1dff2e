import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { BehaviorSubject, filter, firstValueFrom } from 'rxjs'
import { cleanUp, closeAll } from '../../gossip/network/transport/sockets.js'
import { startFullBrowser } from '../../support/browser.js'
import { reservePorts } from '../../support/ports.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

const page = 'docs/guides/presence.md'

afterEach(closeAll)

const program = blockWith(page, '// room.mjs')

/** Starts the guide's server. Its node binds to one of the ten ports starting at `firstPort`. */
const startServer = async (firstPort: number, httpPort: number, source = program) => {
  const code = source.replaceAll('7820-7829', `${firstPort}-${firstPort + 9}`)
  const server = start(code, [`${httpPort}`])
  await server.prints(`listening on port ${httpPort}\n`)
  return server
}

/** Keeps a request open and collects the response, like `curl -N`, but strips the keep-alive comments. */
const connect = async (port: number, path: string) => {
  const request = get({ host: '127.0.0.1', port, path, agent: false })
  cleanUp(() => request.destroy())
  const [response] = (await once(request, 'response')) as [IncomingMessage]
  const text$ = new BehaviorSubject('')
  response.on('data', (chunk: Buffer) => text$.next((text$.value + chunk.toString()).replace(/^:\n\n/gm, '')))
  return {
    status: response.statusCode,
    closed: new Promise((resolve) => response.on('close', resolve)),
    close: () => request.destroy(),
    /** Waits until the response contains `text`, then resolves with everything received so far. */
    receives: (text: string) => firstValueFrom(text$.pipe(filter((all) => all.includes(text)))),
  }
}

const event = (kind: 'online' | 'offline', user: string) => `data: {"${kind}":"${user}"}\n\n`

test('presence guide: a user goes offline when their server crashes, but stays online through a deploy', async () => {
  const port = await reservePorts()
  const firstHttpPort = port + 10
  const secondHttpPort = port + 11
  const first = await startServer(port, firstHttpPort)
  const crashing = await startServer(port, secondHttpPort)

  const ada = await connect(firstHttpPort, '/?user=ada')
  await connect(secondHttpPort, '/?user=bob')
  const bothOnline = `${blockWith(page, '{"online":"ada"}')}\n`
  expect(await ada.receives('bob')).toBe(bothOnline)

  await crashing.end('SIGKILL')
  const afterCrash = bothOnline + event('offline', 'bob')
  expect(await ada.receives('offline')).toBe(afterCrash)

  const leaving = await startServer(port, secondHttpPort)
  const bob = await connect(secondHttpPort, '/?user=bob')
  const beforeDeploy = afterCrash + event('online', 'bob')
  await ada.receives(beforeDeploy)
  const [exit] = await Promise.all([leaving.end('SIGINT'), bob.closed.then(() => connect(firstHttpPort, '/?user=bob'))])
  expect(exit).toEqual({ exitCode: 0 })

  // This visitor's grace period ends after the one for Bob's old entry, so any offline event for Bob would come first.
  const visitor = await connect(firstHttpPort, '/?user=cem')
  visitor.close()
  const visit = event('online', 'cem') + event('offline', 'cem')
  expect(await ada.receives(event('offline', 'cem'))).toBe(beforeDeploy + visit)
  expect(await first.end('SIGINT')).toEqual({ exitCode: 0 })
}, 120_000)

test('presence guide: the server rejects long names, survives odd URLs and prevents event injection', async () => {
  const port = await reservePorts()
  const httpPort = port + 10
  await startServer(port, httpPort)
  const statusOf = async (path: string) => (await connect(httpPort, path)).status

  const long = 'x'.repeat(600)
  for (const path of [`/?room=${long}`, `/?user=${long}`]) expect(await statusOf(path)).toBe(400)
  for (const path of ['//', '/?room=%ff&user=%00', '/?room=__proto__&user=']) expect(await statusOf(path)).toBe(200)
  const forger = await connect(httpPort, '/?room=attic&user=a%0A%0Adata:b')
  expect(await forger.receives('\n\n')).toBe(event('online', String.raw`a\n\ndata:b`))
}, 120_000)

/** The guide's server, extended to serve the guide's HTML on any path that starts with `/page`. */
const programWithPage = program.replace(
  'const query =',
  `if (request.url === '/favicon.ico') return response.end()
  if (request.url.startsWith('/page'))
    return response.setHeader('content-type', 'text/html').end(${JSON.stringify(blockWith(page, '<output>'))})
  $&`,
)

test('presence guide: the web page loads eight times in one tab, and reconnects after navigating back', async () => {
  const port = await reservePorts()
  const httpPort = port + 10
  await startServer(port, httpPort, programWithPage)
  await using browser = await startFullBrowser()
  const tab = await browser.newPage()
  for (let load = 0; load < 8; load++) {
    await tab.goto(`http://127.0.0.1:${httpPort}/page-${load}`)
    await tab.getByText('ada').waitFor()
  }

  const bob = await connect(httpPort, '/?user=bob')
  await tab.goto(`http://127.0.0.1:${httpPort}/favicon.ico`)
  await bob.receives(event('offline', 'ada'))
  await tab.evaluate('setTimeout(() => history.back())')
  await bob.receives(event('offline', 'ada') + event('online', 'ada'))
}, 120_000)

test('presence guide: the timeout takes a silent user offline, while an EventSource client stays online', async () => {
  const port = await reservePorts()
  const plainHttpPort = port + 10
  const timedHttpPort = port + 11
  const plain = programWithPage.replace('graceMs: 5000', 'graceMs: 10_000')
  const timerLines = blockWith(page, 'clearTimeout').replace(/^\+/gm, '').replace('50_000', '1000')
  await startServer(port, plainHttpPort, plain)
  await startServer(port, timedHttpPort, plain.replace(/const tracked = .*/, timerLines))
  const bob = await connect(plainHttpPort, '/?user=bob')
  await using browser = await startFullBrowser()
  const tab = await browser.newPage()
  await tab.goto(`http://127.0.0.1:${timedHttpPort}/page`)
  await bob.receives('ada')

  // This client never closes its connection. Its grace period ends after the one for Ada's first entry.
  await connect(timedHttpPort, '/?user=cem')
  await tab.getByText('ada, bob, cem').waitFor()
  const arrivals = ['bob', 'ada', 'cem'].map((user) => event('online', user)).join('')
  expect(await bob.receives('offline')).toBe(arrivals + event('offline', 'cem'))
  await tab.getByText('ada, bob', { exact: true }).waitFor()
}, 120_000)
