// The `load` and `save` of docs/guides/entities.md.
import type { Saved } from 'grapevine-rx/entities'
import type { Pool } from 'pg'

// CREATE TABLE entities (type text, id text, state json, version bigint, PRIMARY KEY (type, id))
export const postgresStore = <S>(pool: Pool, type: string) => ({
  load: async (id: string): Promise<Saved<S> | undefined> => {
    const select = 'SELECT state, version::float8 FROM entities WHERE type = $1 AND id = $2' // pg gives a bigint as a string
    return (await pool.query<Saved<S>>(select, [type, id])).rows[0]
  },
  save: (id: string, { state, version }: Saved<S>) =>
    pool.query(
      `INSERT INTO entities VALUES ($1, $2, $3, $4) ON CONFLICT (type, id)
       DO UPDATE SET state = $3, version = $4 WHERE entities.version < $4`,
      [type, id, JSON.stringify(state), version],
    ),
})
