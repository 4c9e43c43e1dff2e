// Tests a shared map and jobs against a real PostgreSQL server with a synchronous standby. The nodes never discover
// each other, so they only communicate through the database.
import { createGossip, type Gossip } from 'grapevine-rx'
import { createJobs } from 'grapevine-rx/jobs'
import { createSharedMap } from 'grapevine-rx/shared-map'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { defer, first, firstValueFrom, repeat, timeout } from 'rxjs'
import { reservePorts } from '../../support/ports.js'
import { type Driver, drivers, endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { PostgresServer } from '../../support/postgres-server.js'

jest.setTimeout(90_000)

const nodes: Gossip[] = []
let server: PostgresServer
/** The names of the jobs that have started, with one entry per start. */
let starts: string[]

const stopNodes = () => Promise.all(nodes.splice(0).map((gossip) => gossip.stop()))

beforeEach(async () => {
  starts = []
  server = new PostgresServer({ port: await reservePorts() })
  await server.start()
  await server.addStandby()
})

afterEach(async () => {
  await stopNodes()
  await endPools()
  await server.remove()
})

const startNode = async (driver: Driver) => {
  const gossip = createGossip({ cluster: 'theater', host: '127.0.0.1', port: 0 })
  nodes.push(gossip)
  // Subscribing keeps the diagnostics about the expected outage from being printed.
  gossip.diagnostics$.subscribe()
  const store = postgresStore(poolOfGuide(driver, server.connectionString))
  const seats = createSharedMap(gossip, 'seats', { store })
  const jobs = createJobs(gossip, { store })
  await gossip.start()
  await gossip.ready()
  return {
    keys: () => [...seats.keys()].sort(),
    write: (key: string) => {
      seats.set(key, true)
      return seats.replicated({ timeoutMs: 60_000 })
    },
    runOnce: (name: string) => jobs.once(name, () => starts.push(name)),
  }
}

/** Stops all nodes and starts a new one, because a running node would repair the rows or answer from memory. */
const replaceNodes = async (driver: Driver) => {
  await stopNodes()
  return startNode(driver)
}

const untilCommitWaitsForStandby = async (): Promise<void> => {
  const admin = new pg.Pool({ connectionString: server.connectionString })
  const waiting$ = defer(() => admin.query(`SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'`)).pipe(
    repeat({ delay: 20 }),
    first(({ rowCount }) => rowCount !== 0),
    timeout(30_000),
  )
  await firstValueFrom(waiting$).finally(() => admin.end())
}

/**
 * Runs `action` so that its save is visible on the primary but missing from the standby. Resolves once the node has
 * reacted to that row, by either saving it again or confirming it.
 */
const revealUnreplicatedSave = async (action: () => Promise<unknown>) => {
  await server.stopStandby()
  const result = action()
  await untilCommitWaitsForStandby()
  await server.stop()
  await server.start()
  const reaction = await Promise.race([
    untilCommitWaitsForStandby().then(() => 'saves again'),
    result.then(() => 'confirms'),
  ])
  return { reaction, result }
}

describe.each(drivers)('PostgreSQL failover with the %s driver', (driver) => {
  test("doesn't fail any calls, lose writes or repeat jobs under load", async () => {
    const a = await startNode(driver)
    const b = await startNode(driver)
    let isPromoted = false
    const keepCalling = async (call: (name: string) => Promise<unknown>, prefix: string): Promise<string[]> => {
      const names: string[] = []
      for (let isLast = false; !isLast;) {
        isLast = isPromoted
        const name = `${prefix} ${names.length}`
        await call(name)
        names.push(name)
      }
      return names
    }
    const writers = Promise.all([keepCalling(a.write, 'hamlet'), keepCalling(b.write, 'lear')])
    const rivals = Promise.all([keepCalling(a.runOnce, 'mail'), keepCalling(b.runOnce, 'mail')])
    for (let i = 0; i < 20; i++) await a.write('rehearsal')
    await server.failOver()
    isPromoted = true
    const keys = (await writers).flat()
    const names = new Set((await rivals).flat())

    const next = await replaceNodes(driver)
    await Promise.all([...names].map(next.runOnce))
    expect(next.keys()).toEqual([...keys, 'rehearsal'].sort())
    expect(starts.toSorted()).toEqual([...names].sort())
  })

  describe('if a primary restart exposes a save that the standby lacks,', () => {
    test("the node doesn't confirm the write until the new primary has it", async () => {
      const node = await startNode(driver)
      await node.write('first')
      const { reaction, result } = await revealUnreplicatedSave(() => node.write('second'))
      await server.failOver()
      await result
      expect([reaction, (await replaceNodes(driver)).keys()]).toEqual(['saves again', ['first', 'second']])
    })

    test('the node starts the job once, and not until the new primary has its claim', async () => {
      const node = await startNode(driver)
      await node.runOnce('first')
      const { reaction, result } = await revealUnreplicatedSave(() => node.runOnce('second'))
      expect([reaction, starts]).toEqual(['saves again', ['first']])
      await server.failOver()
      await result
      await Promise.all(['first', 'second'].map((await replaceNodes(driver)).runOnce))
      expect(starts).toEqual(['first', 'second'])
    })
  })
})
