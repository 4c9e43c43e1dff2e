// A real process that runs every feature. `processes.ts` calls its commands.
import pg from 'pg'
import { createGossip, type GossipOptions } from '../../src/gossip/index.js'
import { postgresStore } from '../../src/features/storage/index.js'
import { serve } from '../lib/commands.js'
import { Application } from './application.js'

let application: Application

const commands = {
  /** Starts the application, and resolves to the node's port. */
  async start(options: GossipOptions, connectionString: string, requestIntervalMs: number): Promise<number> {
    // Keep the pool small, because PostgreSQL only accepts 100 connections in total by default.
    const pool = new pg.Pool({ connectionString, max: 2 })
    const gossip = createGossip(options)
    application = new Application(gossip, postgresStore(pool), requestIntervalMs)
    await gossip.start()
    return gossip.address.port
  },
  status: () => application.status(),
  publish: (update: number) => application.publish(update),
  counterOf: (name: string) => application.counterOf(name),
  stopLoad: () => application.stopLoad(),
  leave: () => application.leave(),
}

export type Commands = typeof commands

serve(commands)
