// A child process that renews its own leases and reads everyone else's. Each lease's value is the time it was last
// renewed.
import { serve } from '../lib/commands.js'
import { loadLibrary } from '../lib/systems.js'
import { loadClient } from '../messages/broker-clients.js'
import { keepRenewing, leaseKeys, newTally, type Tally, ttlMs } from './renewals.js'

/** The part of ioredis that the benchmark uses. */
interface Redis {
  config(...parameters: string[]): Promise<unknown>
  subscribe(...channels: string[]): Promise<unknown>
  on(event: 'message', listener: (channel: string, text: string) => void): void
  pipeline(commands: (string | number)[][]): { exec(): unknown }
}

const host = '127.0.0.1'
let tally = newTally()
let renew: (key: string) => void

const countRenewal = (writtenMs: number): void => {
  tally.renewals += 1
  tally.delaysMs.push(Date.now() - writtenMs)
}

const commands = {
  /** Joins the cluster, and resolves to the node's address. */
  async joinCluster(name: string, seeds: string[]): Promise<string> {
    const gossip = loadLibrary({})({ cluster: 'leases', name, seeds })
    gossip.updates$.subscribe(({ kind, value }) => {
      if (kind === 'expired') tally.expiries += 1
      else countRenewal(value as number)
    })
    await gossip.start()
    await gossip.joined()
    renew = (key) => gossip.set(key, Date.now(), { ttlMs })
    return `${host}:${gossip.address.port}`
  },
  /**
   * Connects to Redis. Each renewal is a SET plus a PUBLISH, so that every process has a local copy. Expiries arrive as
   * keyspace notifications.
   */
  async joinRedis(name: string, port: number): Promise<void> {
    const Client = loadClient('ioredis') as new (options: object) => Redis
    const writer = new Client({ host, port })
    const reader = new Client({ host, port })
    const copy = new Map<string, number>()
    const mirror = (text: string): void => {
      const [peer, key, writtenMs] = JSON.parse(text) as [string, string, number]
      copy.set(`${peer}/${key}`, writtenMs)
      if (peer !== name) countRenewal(writtenMs)
    }
    reader.on('message', (channel, text) => {
      if (channel === 'leases') mirror(text)
      else tally.expiries += 1
    })
    await writer.config('SET', 'notify-keyspace-events', 'Ex')
    await reader.subscribe('leases', '__keyevent@0__:expired')
    renew = (key) => {
      const set = ['set', `${name}/${key}`, Date.now(), 'PX', ttlMs]
      const publish = ['publish', 'leases', JSON.stringify([name, key, Date.now()])]
      writer.pipeline([set, publish]).exec()
    }
  },
  hold(leases: number): void {
    for (const key of leaseKeys(leases)) keepRenewing(() => renew(key))
  },
  takeTally(): Tally {
    const taken = tally
    tally = newTally()
    return taken
  },
}

export type Commands = typeof commands

serve(commands)
