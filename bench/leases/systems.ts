import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { forkNode, type RunningProcess } from '../../test/support/processes.js'
import { callerOf } from '../lib/commands.js'
import { type Broker, startBroker } from '../messages/brokers.js'
import { sendTags, startAgent } from '../serf/agents.js'
import type { Commands } from './node.js'
import { keepRenewing, leaseKeys, newTally, type Tally, ttlMs } from './renewals.js'

const call = callerOf<Commands>()

export interface Member {
  readonly process: RunningProcess
  readonly hold: () => unknown
  /** Returns what the member has seen since the last call. */
  readonly takeTally: () => Promise<Tally>
}

interface Cluster {
  readonly start: (index: number) => Promise<Member>
  readonly server?: Broker
}

const startNode = async (leases: number, join: (node: RunningProcess) => Promise<unknown>): Promise<Member> => {
  const node = forkNode(new URL('node.js', import.meta.url))
  await join(node)
  return { process: node, hold: () => call(node, 'hold', leases), takeTally: () => call(node, 'takeTally') }
}

const grapevine = async (leases: number): Promise<Cluster> => {
  const addresses: string[] = []
  const start = (index: number) =>
    startNode(leases, async (node) => {
      addresses.push(await call(node, 'joinCluster', `n${index}`, addresses.slice(0, 1)))
    })
  return { start }
}

const redis = async (leases: number): Promise<Cluster> => {
  const server = await startBroker('redis-server')
  return { server, start: (index) => startNode(leases, (node) => call(node, 'joinRedis', `n${index}`, server.port)) }
}

/**
 * Starts a Serf agent that has one tag per lease and sets them all together. Tags don't expire, and the log only says
 * which peer changed its tags, so we count a gap of more than `ttlMs` between changes as all of that peer's leases
 * expiring.
 */
const startSerfMember = async (index: number, leases: number): Promise<Member> => {
  const agent = startAgent(index, 'pipe')
  const changedMs = new Map<string, number>()
  let tally = newTally()
  const log = createInterface({ input: agent.child.stdout! })
  log.on('line', (line) => {
    if (line.includes('agent running')) log.emit('running')
    const peer = /EventMemberUpdate: (\S+)/.exec(line)?.[1]
    if (peer === undefined || peer === `n${index}`) return
    tally.renewals += leases
    if (Date.now() - (changedMs.get(peer) ?? Infinity) > ttlMs) tally.expiries += leases
    changedMs.set(peer, Date.now())
  })
  await once(log, 'running', { signal: AbortSignal.timeout(60_000) })
  const renew = () => sendTags(index, Object.fromEntries(leaseKeys(leases).map((key) => [key, String(Date.now())])))
  return {
    process: agent,
    hold: () => void agent.exited.then(keepRenewing(renew)),
    takeTally: async () => {
      const taken = tally
      tally = newTally()
      return taken
    },
  }
}

const serf = async (leases: number): Promise<Cluster> => ({ start: (index) => startSerfMember(index, leases) })

export const systems = { 'grapevine-rx': grapevine, Redis: redis, Serf: serf }

export type System = keyof typeof systems
