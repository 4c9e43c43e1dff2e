import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { filter, firstValueFrom, Subject } from 'rxjs'
import type { Auction } from '../../examples/auction/server/auction.js'
import type { Message } from '../../examples/auction/server/inbox.js'
import { reservePorts } from '../support/ports.js'
import { PostgresServer } from '../support/postgres-server.js'
import { type RunningProcess, startNode } from '../support/processes.js'

const servers = [0, 1, 2]

/** The example as its README starts it, and its users. */
class Example {
  readonly #starter: RunningProcess
  readonly #pids: number[] = []
  readonly #started = new Subject<number>()

  constructor(
    private readonly port: number,
    database: object,
  ) {
    const env = { ...process.env, ...database, PORT: String(port), GOSSIP_PORT: String(port + servers.length) }
    const script = join(__dirname, '../../examples/auction/start.mjs')
    this.#starter = startNode([script], { env, stdio: ['ignore', 'pipe', 'inherit'] })
    createInterface({ input: this.#starter.child.stdout! }).on('line', (line) => {
      const [, number, pid] = /^auction-(\d) \(process (\d+)\)/.exec(line) ?? []
      if (number === undefined) return
      this.#pids[Number(number) - 1] = Number(pid)
      this.#started.next(Number(number) - 1)
    })
  }

  nextStartOf(server: number): Promise<unknown> {
    return firstValueFrom(this.#started.pipe(filter((started) => started === server)))
  }

  /** Resolves when the next process serves in its place. */
  replace(server: number, signal: NodeJS.Signals): Promise<unknown> {
    process.kill(this.#pids[server]!, signal)
    return this.nextStartOf(server)
  }

  /** Resolves with the exit status, once all processes have ended. */
  async stop(): Promise<number | undefined> {
    const { exitCode } = await this.#starter.end('SIGTERM')
    return exitCode
  }

  async open(item: string, roundMs: number): Promise<string> {
    const response = await this.#post(0, 'auctions', { item, roundMs })
    return ((await response.json()) as { id: string }).id
  }

  async bid(server: number, id: string, user: string, price: number): Promise<number> {
    return (await this.#post(server, `auctions/${id}/bids`, { user, price })).status
  }

  async list(server: number): Promise<Auction[]> {
    return (await this.#fetch(server, 'auctions')).json() as Promise<Auction[]>
  }

  /** Reads server-sent events until one fits. */
  async watch<T>(server: number, path: string, fits: (data: T) => boolean): Promise<T> {
    const { body } = await this.#fetch(server, path)
    let text = ''
    for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
      text += chunk
      const found = [...text.matchAll(/^data: (.*)\n/gm)].map(([, json]) => JSON.parse(json!) as T).find(fits)
      if (found !== undefined) return found
    }
    throw new Error(`the stream has ended: ${text}`)
  }

  #post(server: number, path: string, body: object): Promise<Response> {
    return this.#fetch(server, path, { method: 'POST', body: JSON.stringify(body) })
  }

  /** A kept connection could lead to a process that has ended. */
  #fetch(server: number, path: string, init?: RequestInit): Promise<Response> {
    const headers = { 'content-type': 'application/json', connection: 'close' }
    return fetch(`http://127.0.0.1:${this.port + server}/${path}`, { ...init, headers })
  }
}

const folder = mkdtempSync(join(tmpdir(), 'grapevine-rx-auction-'))
const postgres = new PostgresServer()
let example: Example | undefined

afterAll(async () => {
  await example?.stop()
  await postgres.remove()
  rmSync(folder, { recursive: true })
}, 60_000)

// On Node 20, SQLite needs a package that compiles for minutes. `AUCTION_ON=sqlite` runs the test there.
const startDatabase = async (): Promise<object> => {
  if (process.env.AUCTION_ON === 'sqlite') return { DATABASE_URL: '', SQLITE_FILE: join(folder, 'auction.db') }
  await postgres.start()
  return { DATABASE_URL: postgres.connectionString }
}

test('the auction loses no bid, round or message in a deploy, or when all its processes are killed', async () => {
  const app = new Example(await reservePorts(), await startDatabase())
  example = app
  await Promise.all(servers.map((server) => app.nextStartOf(server)))
  const lamp = await app.open('lamp', 600_000)
  let price = 0

  // A deploy: each bid that goes to another process succeeds, and counts once.
  for (const server of servers) {
    const replaced = app.replace(server, 'SIGTERM').then(() => 'replaced')
    do {
      price += 1
      expect(await app.bid((server + 1) % servers.length, lamp, 'ada', price)).toBe(201)
    } while ((await Promise.race([replaced, delay(50)])) !== 'replaced')
  }
  expect(await app.list(0)).toMatchObject([{ item: 'lamp', price, bids: price, leader: 'ada' }])
  expect(await app.bid(1, lamp, 'bob', price)).toBe(409)

  // A crash right after a confirmation. The remaining rounds of the vase must run without any request for it.
  const vase = await app.open('vase', 2000)
  expect(await Promise.all([app.bid(1, vase, 'bob', 7), app.bid(2, lamp, 'cem', price + 1)])).toEqual([201, 201])
  await Promise.all(servers.map((server) => app.replace(server, 'SIGKILL')))
  const inbox = await app.watch<{ messages: Message[] }>(0, 'inbox?user=bob', ({ messages }) => messages.length > 0)
  expect(inbox.messages).toMatchObject([{ text: 'You have won “vase” for 7.' }])
  expect(await app.bid(1, vase, 'ada', 8)).toBe(409)
  expect(await app.list(2)).toMatchObject([{ item: 'lamp', price: price + 1, bids: price + 1, leader: 'cem' }])

  // A viewer on one process sees a viewer on another, and then a bid.
  type View = Auction & { viewers: string[] }
  const viewOfAda = app.watch<View>(0, `auctions/${lamp}?user=ada`, ({ leader }) => leader === 'bob')
  await app.watch<View>(1, `auctions/${lamp}?user=bob`, ({ viewers }) => viewers.includes('ada'))
  await app.bid(2, lamp, 'bob', price + 2)
  expect((await viewOfAda).price).toBe(price + 2)
  expect(await app.stop()).toBe(0)
}, 230_000)
