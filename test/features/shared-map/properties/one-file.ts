import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { MapDeployment } from '../support.js'
import { choicesFor, type Property } from './history.js'

/**
 * Processes can't overwrite each other's file. They start, write, pause and crash with the same `file` and no network
 * between them, and a process that starts last has every write that `replicated` confirmed.
 */
export const confirmedStaysInFile: Property = async (seed) => {
  const { between, oneOf } = choicesFor(seed)
  const folder = mkdtempSync(join(tmpdir(), 'shared-map-'))
  const file = join(folder, 'flags.json')
  const deployment = new MapDeployment({ seed })
  const { cluster } = deployment
  const running = new Set<string>()
  const confirmed: string[] = []
  const advance = async (ms: number): Promise<void> => {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 250) {
      cluster.advanceBy(250)
      await setImmediate()
    }
  }
  const start = async (host: string): Promise<void> => {
    deployment.start(host, { file }, { seeds: [] })
    await advance(7000)
    if (deployment.on(host).isReady) {
      running.add(host)
      await write(host, host)
    } else {
      deployment.crash(host)
    }
  }
  const write = async (host: string, key: string): Promise<void> => {
    const map = deployment.on(host)
    map.set(key, true)
    await map.replicated({ peers: 0 }).then(
      () => confirmed.push(key),
      () => undefined,
    )
  }

  for (let step = 0; step < 12; step++) {
    const host = running.size === 0 || between(1, 8) === 1 ? undefined : oneOf([...running])
    const action = between(1, 4)
    if (host === undefined) {
      await start(`p${step}`)
    } else if (action === 1) {
      running.delete(host)
      deployment.crash(host)
    } else if (action === 2) {
      cluster.pause(host)
      await start(`p${step}`)
      cluster.resume(host)
    } else {
      await write(host, `key ${step}`)
    }
  }
  // Newest first, so that each process that has lost the lock gets it back.
  for (const host of [...running].reverse()) {
    await write(host, `last from ${host}`)
    deployment.crash(host)
  }
  const last = deployment.start('last', { file }, { seeds: [] })
  await advance(7000)
  const lost = last.isReady ? confirmed.filter((key) => last.get(key) === undefined) : ['the whole file']
  deployment.crash('last')
  rmSync(folder, { recursive: true, maxRetries: 5 })
  return lost.map((key) => `${key} is lost`)
}
