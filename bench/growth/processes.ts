import { rmSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { generateKey } from '../../src/gossip/network/security/keyring.js'
import { PostgresServer } from '../../test/support/postgres-server.js'
import { forkNode, killProcesses, type RunningProcess } from '../../test/support/processes.js'
import { socketsOf } from '../idle/processes.js'
import { callerOf } from '../lib/commands.js'
import type { Commands } from './node.js'
import { type Platform, type Result, Scenario } from './scenario.js'

const host = '127.0.0.1'
/**
 * The average time between requests across the cluster. The total load is fixed, because all the processes share one
 * machine's cores.
 */
const clusterRequestIntervalMs = 500
const call = callerOf<Commands>()

/** Runs the scenario with real processes on loopback. They use encryption and share one PostgreSQL server. */
export const runProcesses = async (size: number, steadyMs: number): Promise<Result> => {
  const database = new PostgresServer()
  // Also clean up on exit, because Ctrl-C skips the `finally` block.
  process.on('exit', () => rmSync(database.folder, { recursive: true, force: true, maxRetries: 3 }))
  try {
    await database.start()
    return await new Scenario(realPlatform(database.connectionString, size), size, steadyMs).run()
  } finally {
    await killProcesses()
    await database.remove()
  }
}

const realPlatform = (connectionString: string, size: number): Platform => {
  const children = new Map<string, { readonly child: RunningProcess; readonly machine: string }>()
  const encryptionKeys = [generateKey()]
  const seeds: string[] = []
  const startMs = performance.now()
  return {
    pollIntervalMs: 1000,
    nowMs: () => performance.now() - startMs,
    wait: delay,
    settle: (work) => work,
    start: async (name, machine) => {
      const child = forkNode(new URL('node.js', import.meta.url))
      children.set(name, { child, machine })
      const options = { cluster: 'bench', name, zone: machine, host, port: 0, seeds, encryptionKeys }
      const port = await call(child, 'start', options, connectionString, size * clusterRequestIntervalMs)
      if (seeds.length === 0) seeds.push(`${host}:${port}`)
      return {
        status: () => call(child, 'status'),
        publish: (update) => call(child, 'publish', update),
        counterOf: (other) => call(child, 'counterOf', other),
        stopLoad: () => call(child, 'stopLoad'),
        leave: () =>
          call(child, 'leave').finally(() => {
            children.delete(name)
            return child.kill()
          }),
      }
    },
    loseMachine: (lost) => {
      for (const { child, machine } of children.values()) if (machine === lost) child.kill('SIGSTOP')
    },
    socketsOf: (name) => socketsOf(children.get(name)!.child),
  }
}
