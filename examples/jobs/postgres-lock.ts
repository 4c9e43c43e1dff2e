// The lock of docs/guides/scheduled-jobs.md. It needs: CREATE TABLE job_runs (id text PRIMARY KEY, started_at timestamptz DEFAULT now())
import type { JobLock } from 'grapevine-rx/jobs'
import pg from 'pg'

export const postgresLock =
  (connectionString: string): JobLock =>
  async ({ name, id, signal }, work) => {
    const client = new pg.Client({ connectionString, connectionTimeoutMillis: 5000 })
    client.on('error', console.error) // without a listener, a lost connection ends the process
    await client.connect()
    try {
      await client.query('SELECT pg_advisory_lock(hashtext($1))', [name]) // waits while the job runs elsewhere
      signal.throwIfAborted() // leaves the run to another node if this one has stopped meanwhile
      const inserted = await client.query('INSERT INTO job_runs (id) VALUES ($1) ON CONFLICT DO NOTHING', [id])
      if (inserted.rowCount === 1) await work()
    } finally {
      await client.end() // releases the advisory lock
    }
  }
