// Entities on a real PostgreSQL with a synchronous standby.
import { createGossip, type Gossip } from 'grapevine-rx'
import { createEntities } from 'grapevine-rx/entities'
import { postgresStore } from 'grapevine-rx/storage'
import pg from 'pg'
import { defer, first, firstValueFrom, repeat, timeout } from 'rxjs'
import { reservePorts } from '../../support/ports.js'
import { type Driver, drivers, endPools, poolOfGuide } from '../../support/postgres-pools.js'
import { PostgresServer } from '../../support/postgres-server.js'

jest.setTimeout(90_000)

let server: PostgresServer
let gossip: Gossip

beforeEach(async () => {
  server = new PostgresServer({ port: await reservePorts() })
  await server.start()
  await server.addStandby()
  gossip = createGossip({ cluster: 'theater', host: '127.0.0.1', port: 0 })
  // The outage is expected, and would otherwise be printed.
  gossip.diagnostics$.subscribe()
})

afterEach(async () => {
  await gossip.stop()
  await endPools()
  await server.remove()
})

/** Returns a function that buys the next seat of a show, and resolves with its number. */
const startSelling = async (driver: Driver): Promise<(show: string) => Promise<number>> => {
  const store = postgresStore(poolOfGuide(driver, server.connectionString))
  const commands = { buy: (sold: number) => ({ state: sold + 1, reply: sold + 1 }) }
  const shows = createEntities(gossip, 'show', { store, initial: 0, commands, timeoutMs: 60_000 })
  await gossip.start()
  await shows.ready()
  return (show) => shows.dispatch(show, 'buy')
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

describe.each(drivers)('with the package %s, each seat is sold once', (driver) => {
  test('through a promotion under load', async () => {
    const buy = await startSelling(driver)
    let isPromoted = false
    const keepBuying = async (show: string): Promise<number[]> => {
      const seats: number[] = []
      while (!isPromoted) seats.push(await buy(show))
      return [...seats, await buy(show)]
    }
    const buyers = Promise.all(['hamlet', 'lear', 'macbeth', 'othello'].map(keepBuying))
    for (let i = 0; i < 20; i++) await buy('rehearsal')
    await server.failOver()
    isPromoted = true
    for (const seats of await buyers) expect(seats).toEqual(seats.map((_, i) => i + 1))
  })

  test('if a restart of the primary reveals a save that the standby lacks, and a promotion follows', async () => {
    const buy = await startSelling(driver)
    const firstSeat = await buy('hamlet')
    await server.stopStandby()
    const secondSeat = buy('hamlet')
    await untilCommitWaitsForStandby()
    await server.stop()
    await server.start()
    await Promise.race([untilCommitWaitsForStandby(), secondSeat])
    await server.failOver()
    expect([firstSeat, await secondSeat, await buy('hamlet')]).toEqual([1, 2, 3])
  })
})
