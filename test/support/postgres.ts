import pg from 'pg'
import { PostgresServer } from './postgres-server.js'

/** Runs Debian's PostgreSQL on a Unix socket for the tests in a file. The `setup` SQL runs before the first test. */
export const usePostgres = (setup = '') => {
  const server = new PostgresServer()
  const { connectionString } = server
  const admin = new pg.Client({ connectionString })

  beforeAll(async () => {
    await server.start()
    await admin.connect()
    await admin.query(setup)
  })

  afterAll(async () => {
    await admin.end()
    await server.remove()
  })

  return { connectionString, admin }
}
