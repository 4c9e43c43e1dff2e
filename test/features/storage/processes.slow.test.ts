// Tests real processes against a real PostgreSQL server. The processes are shared, so each test must leave them
// running.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { filter, firstValueFrom, ReplaySubject } from 'rxjs'
import { sourceFlags } from '../../support/node-flags.js'
import { reservePorts } from '../../support/ports.js'
import { PostgresServer } from '../../support/postgres-server.js'
import { forkNode, killProcesses, type RunningProcess } from '../../support/processes.js'
import type { Notice, Order } from './stored-process.js'

jest.setTimeout(120_000)

const notices = new ReplaySubject<Notice>(Infinity)
let ports: { readonly database: number; readonly proxy: number; readonly firstNode: number }
let server: PostgresServer
let processes: RunningProcess[] = []
let lastOrderId = 0
/** When set, the proxy drops the connection of the next save containing this text, once the server has responded. */
let cutAfter: string | undefined

const proxy = createServer((client) => {
  const upstream = connect(ports.database, '127.0.0.1')
  let isDoomed = false
  client.on('data', (data) => {
    if (cutAfter !== undefined && data.includes(cutAfter)) {
      cutAfter = undefined
      isDoomed = true
    }
    upstream.write(data)
  })
  upstream.on('data', (data) => {
    // The server sends ReadyForQuery after the commit, so that's when we drop the connection.
    if (!isDoomed) client.write(data)
    else if (data.includes('Z\0\0\0\x05I')) upstream.destroy()
  })
  client.on('error', () => undefined).on('close', () => upstream.destroy())
  upstream.on('error', () => undefined).on('close', () => client.destroy())
})

/** Starts both processes, and resolves with the keys that each one has when it becomes ready. */
const startAll = async (): Promise<(readonly string[])[]> => {
  const database = `postgresql://postgres@127.0.0.1:${ports.proxy}/postgres`
  const start = (port: number): RunningProcess =>
    forkNode(join(__dirname, 'stored-process.ts'), [String(port), String(ports.firstNode), database], {
      nodeOptions: sourceFlags,
    })
  processes = [0, 1].map((i) => start(ports.firstNode + i))
  for (const { child } of processes) child.on('message', (notice: Notice) => notices.next(notice))
  const keysAtReady = async (one: RunningProcess): Promise<readonly string[]> => {
    const notice = await one.nextMessage<Notice>()
    return notice.kind === 'ready' ? notice.keys : keysAtReady(one)
  }
  return Promise.all(processes.map(keysAtReady))
}

const send = (action: Order['action'], name: string, timeoutMs?: number): number => {
  lastOrderId += 1
  processes[lastOrderId % processes.length]!.send({ id: lastOrderId, action, name, timeoutMs } satisfies Order)
  return lastOrderId
}

const outcomes$ = notices.pipe(filter((notice) => notice.kind === 'outcome'))

const call = async (...order: Parameters<typeof send>): Promise<string> => {
  const id = send(...order)
  return (await firstValueFrom(outcomes$.pipe(filter((notice) => notice.order.id === id)))).outcome
}

/** Returns the attempt numbers that have started so far for a job, across all processes. */
const attemptsOf = (name: string): number[] => {
  const attempts: number[] = []
  notices
    .subscribe((notice) => notice.kind === 'started' && notice.name === name && attempts.push(notice.attempt))
    .unsubscribe()
  return attempts
}

const isStored = async (key: string): Promise<boolean> => {
  const pool = new pg.Pool({ connectionString: server.connectionString })
  const rows = pool.query('SELECT FROM grapevine.rows WHERE strpos(meta, $1) > 0', [JSON.stringify(key)])
  return (await rows.finally(() => pool.end())).rowCount === 1
}

beforeAll(async () => {
  const first = await reservePorts()
  ports = { database: first, proxy: first + 1, firstNode: first + 2 }
  server = new PostgresServer({ port: ports.database })
  await server.start()
  await once(proxy.listen(ports.proxy, '127.0.0.1'), 'listening')
  await startAll()
})

afterAll(async () => {
  await killProcesses()
  proxy.close()
  await server.remove()
})

test('killing all processes with SIGKILL under load loses no confirmed writes and repeats no completed jobs', async () => {
  const confirmed = { write: [] as string[], run: [] as string[] }
  const errors: string[] = []
  const load = outcomes$.subscribe(({ order: { action, name }, outcome }) => {
    if (outcome === 'confirmed') confirmed[action].push(name)
    else errors.push(outcome)
    send(action, `order ${lastOrderId}`)
  })
  for (let i = 0; i < 20; i++) send(i < 10 ? 'write' : 'run', `order ${lastOrderId}`)
  await firstValueFrom(outcomes$.pipe(filter(() => Math.min(confirmed.write.length, confirmed.run.length) >= 150)))
  await killProcesses()
  load.unsubscribe()

  for (const keys of await startAll()) expect(confirmed.write.filter((key) => !keys.includes(key))).toEqual([])
  const outcomes = await Promise.all(confirmed.run.map((name) => call('run', name)))
  expect([errors, new Set(outcomes)]).toEqual([[], new Set(['confirmed'])])
  expect(confirmed.run.map(attemptsOf)).toEqual(confirmed.run.map(() => [1]))
})

test('a write is confirmed even if the response to its commit is lost', async () => {
  cutAfter = 'lost write'
  expect([await call('write', 'lost write'), cutAfter]).toEqual(['confirmed', undefined])
  expect(await isStored('lost write')).toBe(true)
})

test.each([
  { name: 'lost claim', state: 'started' },
  { name: 'lost end', state: 'completed' },
])('a job runs once even if the response to its "$state" commit is lost', async ({ name, state }) => {
  cutAfter = state
  expect([await call('run', name), cutAfter, attemptsOf(name)]).toEqual(['confirmed', undefined, [1]])
})

test("writes aren't confirmed and jobs don't start during a database outage, and both recover automatically", async () => {
  await server.stop()
  const run = call('run', 'outage')
  expect(await call('write', 'during the outage', 1000)).toBe('REPLICATION')
  await firstValueFrom(
    notices.pipe(
      filter((notice) => notice.kind === 'store-failed' && notice.message.startsWith(`the jobs: the store's "load"`)),
    ),
  )
  expect(attemptsOf('outage')).toEqual([])
  await server.start()
  const writes = await Promise.all(processes.map((_, i) => call('write', `after the outage ${i}`)))
  expect([writes, await run, attemptsOf('outage')]).toEqual([['confirmed', 'confirmed'], 'confirmed', [1]])
  expect(await isStored('during the outage')).toBe(true)
})
