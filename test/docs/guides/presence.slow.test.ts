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

/** Starts the program of the page. Its node takes one of the ten ports from `firstPort`. */
const startServer = async (firstPort: number, httpPort: number, source = program) => {
  const code = source.replaceAll('7820-7829', `${firstPort}-${firstPort + 9}`)
  const server = start(code, [`${httpPort}`])
  await server.prints(blockWith(page, 'listening on port 3001').replace('3001', `${httpPort}`))
  return server
}

/** Keeps a request open and collects its response, as `curl -N` does, but without the comments that keep it alive. */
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
    /** Resolves with the whole response so far, once it contains this text. */
    receives: (text: string) => firstValueFrom(text$.pipe(filter((all) => all.includes(text)))),
  }
}

const event = (kind: 'online' | 'offline', user: string) => `data: {"${kind}":"${user}"}\n\n`

test('a user of the presence guide goes offline when his server crashes, and stays online through a deploy', async () => {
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
  const afterCrash = `${bothOnline}${blockWith(page, '{"offline":"bob"}')}\n`
  expect(await ada.receives('offline')).toBe(afterCrash)

  const leaving = await startServer(port, secondHttpPort)
  const bob = await connect(secondHttpPort, '/?user=bob')
  const beforeDeploy = afterCrash + event('online', 'bob')
  await ada.receives(beforeDeploy)
  const [exit] = await Promise.all([leaving.end('SIGINT'), bob.closed.then(() => connect(firstHttpPort, '/?user=bob'))])
  expect(exit).toEqual({ exitCode: 0 })

  // The grace period of this visitor ends after that of Bob's old entry.
  const visitor = await connect(firstHttpPort, '/?user=cem')
  visitor.close()
  const visit = event('online', 'cem') + event('offline', 'cem')
  expect(await ada.receives(event('offline', 'cem'))).toBe(beforeDeploy + visit)
  expect(await first.end('SIGINT')).toEqual({ exitCode: 0 })
}, 120_000)

test('the server of the presence guide refuses long names, survives odd URLs, and lets no name forge an event', async () => {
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

/** The program also answers each path that begins with `/page` with the HTML of the guide. */
const programWithPage = program.replace(
  'const query =',
  `if (request.url === '/favicon.ico') return response.end()
  if (request.url.startsWith('/page'))
    return response.setHeader('content-type', 'text/html').end(${JSON.stringify(blockWith(page, '<output>'))})
  $&`,
)

test('the page of the presence guide loads eight times in one tab, and reconnects after "back"', async () => {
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

test('with the timer of the presence guide, a silent user leaves, and one with an EventSource stays', async () => {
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

  // This client never closes its connection, and its grace period ends after that of Ada's first entry.
  await connect(timedHttpPort, '/?user=cem')
  await tab.getByText('ada, bob, cem').waitFor()
  const arrivals = ['bob', 'ada', 'cem'].map((user) => event('online', user)).join('')
  expect(await bob.receives('offline')).toBe(arrivals + event('offline', 'cem'))
  await tab.getByText('ada, bob', { exact: true }).waitFor()
}, 120_000)
