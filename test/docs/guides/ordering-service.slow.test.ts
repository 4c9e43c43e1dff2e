import { closeAll } from '../../gossip/network/transport/sockets.js'
import { reservePorts } from '../../support/ports.js'
import { usePostgres } from '../../support/postgres.js'
import { start } from '../program.js'
import { blockWith } from '../support.js'

const part = (number: number): string => blockWith('docs/guides/ordering-service.md', `// orders.mts, part ${number}`)
const { connectionString } = usePostgres()

afterEach(closeAll)

test('the ordering service needs at most 15 lines for its store, node, readiness and shutdown', () => {
  const lines = (part(1) + part(3)).split('\n').filter((line) => !/^(import |\/\/|$)/.test(line))
  expect(lines.length).toBeLessThanOrEqual(15)
})

test('the ordering service charges once, runs its job, and keeps its orders and its flag in a deploy', async () => {
  const port = await reservePorts()
  const code = [1, 2, 3]
    .map(part)
    .join('')
    .replace('7820-7829', `${port + 2}-${port + 9}`)
    .replace('0 3 * * *', '* * * * * *')
  const startService = async (httpPort: number) => {
    const process = start(code, [], { DATABASE_URL: connectionString, PORT: `${httpPort}` })
    await process.prints('ready\n')
    const url = `http://127.0.0.1:${httpPort}`
    const headers = { 'Content-Type': 'application/json' }
    const put = async (path: string, body: object) =>
      (await fetch(url + path, { method: 'PUT', headers, body: JSON.stringify(body) })).status
    return { process, url, put }
  }

  const old = await startService(port)
  expect(await old.put('/orders/1', { cents: 1200 })).toBe(202)
  await old.process.prints('revenue: 1200 cents')
  const next = await startService(port + 1)
  expect((await fetch(`${next.url}/ready`)).status).toBe(200)
  expect(await next.put('/orders/1', { cents: 1200 })).toBe(202)
  expect(await old.put('/flags', { isOpen: false })).toBe(204)
  expect(await old.process.end('SIGTERM')).toEqual({ exitCode: 0 })

  expect(await next.put('/orders/2', { cents: 500 })).toBe(403)
  expect(await (await fetch(`${next.url}/orders/1`)).json()).toEqual({ status: 'paid', cents: 1200 })
  expect(await next.process.end('SIGTERM')).toEqual({ exitCode: 0 })
  expect((old.process.output + next.process.output).match(/^charging/gm)).toHaveLength(1)
}, 120_000)
