// Real processes on a real PostgreSQL. The tests share them, and each leaves them running.
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import pg from 'pg'
import { filter, firstValueFrom, ReplaySubject, take } from 'rxjs'
import { read } from '../../../docs/support.js'
import { sourceFlags } from '../../../support/node-flags.js'
import { reservePorts } from '../../../support/ports.js'
import { PostgresServer } from '../../../support/postgres-server.js'
import { forkNode, killProcesses, type RunningProcess } from '../../../support/processes.js'
import type { Notice, Order } from './ledger-process.js'

jest.setTimeout(120_000)

const ids = ['a', 'b', 'c', 'd', 'e', 'f']
const notices = new ReplaySubject<Notice>(Infinity)
let ports: { readonly database: number; readonly proxy: number; readonly firstNode: number }
let server: PostgresServer
let processes: RunningProcess[] = []
let lastToken = 0
/** The proxy cuts the connection of the next save that holds this text, when the server has answered it. */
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
    // The message "ready for query" follows the commit.
    if (!isDoomed) client.write(data)
    else if (data.includes('Z\0\0\0\x05I')) upstream.destroy()
  })
  client.on('error', () => undefined).on('close', () => upstream.destroy())
  upstream.on('error', () => undefined).on('close', () => client.destroy())
})

const startAll = async (): Promise<void> => {
  const database = `postgresql://postgres@127.0.0.1:${ports.proxy}/postgres`
  const start = (port: number): RunningProcess =>
    forkNode(join(__dirname, 'ledger-process.ts'), [String(port), String(ports.firstNode), database], {
      nodeOptions: sourceFlags,
    })
  processes = [0, 1].map((i) => start(ports.firstNode + i))
  for (const { child } of processes) child.on('message', (notice: Notice) => notices.next(notice))
  await Promise.all(processes.map((child) => child.nextMessage()))
}

const send = (order: Omit<Order, 'token'>): number => {
  lastToken += 1
  processes[lastToken % processes.length]!.send({ ...order, token: lastToken })
  return lastToken
}

const outcomes$ = notices.pipe(filter((notice) => notice.kind === 'outcome'))

const append = async (id: string, closeAfterMs?: number): Promise<number | string> => {
  const token = send({ id, ...(closeAfterMs !== undefined && { closeAfterMs }) })
  return (await firstValueFrom(outcomes$.pipe(filter((notice) => notice.token === token)))).outcome
}

const query = async <Row extends object>(text: string): Promise<Row[]> => {
  const pool = new pg.Pool({ connectionString: server.connectionString })
  return (await pool.query<Row>(text).finally(() => pool.end())).rows
}

const tokensOf = async (id: string): Promise<number[]> =>
  (await query<{ tokens: number[] }>(`SELECT state->'tokens' AS tokens FROM grapevine.rows WHERE id = '${id}'`))[0]!
    .tokens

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

test('kill -9 of all processes under load loses no committed command, and no timer', async () => {
  const idOf = new Map<number, string>()
  const sendNext = (): void => {
    const id = ids[lastToken % 5]!
    idOf.set(send({ id }), id)
  }
  const committed: { token: number; outcome: number | string }[] = []
  const recording = outcomes$.subscribe((notice) => committed.push(notice))
  const load = outcomes$.subscribe(sendNext)
  for (let i = 0; i < 20; i++) sendNext()
  await outcomes$.pipe(take(300)).forEach(() => undefined)
  expect(await append('timed', 1000)).toBe(1)
  await killProcesses()
  load.unsubscribe()
  recording.unsubscribe()
  await startAll()

  await Promise.all(ids.map((id) => append(id)))
  const ledgers = new Map(await Promise.all(ids.map(async (id) => [id, await tokensOf(id)] as const)))
  const stored = [...ledgers.values()].flat()
  const misplaced = committed.filter(
    ({ token, outcome }) => idOf.has(token) && ledgers.get(idOf.get(token)!)![Number(outcome) - 1] !== token,
  )
  expect([misplaced, new Set(stored).size]).toEqual([[], stored.length])
  expect(await firstValueFrom(notices.pipe(filter(({ kind }) => kind === 'closed')))).toMatchObject({ id: 'timed' })
})

test('a command whose commit gets no reply is committed, and counts once', async () => {
  cutAfter = `[${lastToken + 1}]`
  expect([await append('lost reply'), cutAfter, await tokensOf('lost reply')]).toEqual([1, undefined, [lastToken]])
})

test('while the database is down, commands fail with STORE_FAILED, and then service returns by itself', async () => {
  expect(await append('outage')).toBe(1)
  await server.stop()
  expect(await append('unknown')).toBe('STORE_FAILED')
  await firstValueFrom(
    notices.pipe(filter((notice) => notice.kind === 'diagnostic' && notice.message.includes('"load"'))),
  )
  await server.start()
  expect([await append('outage'), await append('unknown')]).toEqual([2, 1])
})

test('the statement of the guide purges only old tombstones that need no process', async () => {
  const rows = `('old', 'epoch', NULL, NULL), ('young', now(), NULL, NULL), ('due', 'epoch', NULL, ${2 * Date.now()}), ('live', 'epoch', '1'::json, NULL)`
  await query(
    `INSERT INTO grapevine.rows (type, meta, version, id, saved_at, state, due_ms) SELECT 'purged', '', 1, * FROM (VALUES ${rows}) AS given`,
  )
  await query(/DELETE FROM[^`]+/.exec(read('docs/guides/sql.md'))![0])
  const left = await query<{ id: string }>(`SELECT id FROM grapevine.rows WHERE type = 'purged' ORDER BY id`)
  expect(left.map(({ id }) => id)).toEqual(['due', 'live', 'young'])
})
