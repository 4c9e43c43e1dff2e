import { compileFunction } from 'node:vm'
import type { PostgresPool } from 'grapevine-rx/storage'
import pg from 'pg'
import postgres from 'postgres'
import { blockWith } from '../docs/support.js'

/** The client packages that the database guide covers. */
export const drivers = ['pg', 'postgres'] as const
export type Driver = (typeof drivers)[number]

type Pool = PostgresPool & { end(): Promise<void> }

const openPools: Pool[] = []

/** Creates a pool by evaluating the exact expression in the database guide. */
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

/** Closes every pool created by `poolOfGuide`. */
export const endPools = async (): Promise<void> => {
  await Promise.all(openPools.splice(0).map((pool) => pool.end()))
}
