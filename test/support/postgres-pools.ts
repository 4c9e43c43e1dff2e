import { compileFunction } from 'node:vm'
import type { PostgresPool } from 'grapevine-rx/storage'
import pg from 'pg'
import postgres from 'postgres'
import { blockWith } from '../docs/support.js'

/** The packages of the clients that the guide shows. */
export const drivers = ['pg', 'postgres'] as const
export type Driver = (typeof drivers)[number]

type Pool = PostgresPool & { end(): Promise<void> }

const openPools: Pool[] = []

/** Creates a pool with the very expression that the guide on the database has. */
export const poolOfGuide = (driver: Driver, databaseUrl: string): PostgresPool => {
  const [, expression] = /const pool = ([^]+)\nconst store/.exec(
    blockWith('docs/guides/database.md', `from '${driver}'`),
  )!
  const create = compileFunction(`return ${expression}`, ['pg', 'postgres', 'databaseUrl']) as (
    ...values: unknown[]
  ) => Pool
  const pool = create(pg, postgres, databaseUrl)
  openPools.push(pool)
  return pool
}

/** Ends all pools of `poolOfGuide`. */
export const endPools = async (): Promise<void> => {
  await Promise.all(openPools.splice(0).map((pool) => pool.end()))
}
