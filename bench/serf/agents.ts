import { connect } from 'node:net'
import { execa } from 'execa'
import { type RunningProcess, startProcess, succeeds } from '../../test/support/processes.js'
import type { NodeReport } from '../idle/node.js'
import type { Group } from '../idle/processes.js'

const rpcPort = 7201
const hostOf = (index: number): string => `127.0.2.${index + 1}`
const addressOf = (index: number): string => `${hostOf(index)}:7200`
const rpcFlagOf = (index: number): string => `-rpc-addr=${hostOf(index)}:${rpcPort}`

export const requireSerf = (): void => {
  if (!succeeds('serf', 'version')) throw new Error('this benchmark needs Serf: apt-get install serf')
}

/** Starts a Serf agent with default options. It logs to stdout. */
export const startAgent = (index: number, log: 'pipe' | 'ignore', ...flags: string[]): RunningProcess => {
  const identity = [`-node=n${index}`, `-bind=${addressOf(index)}`, rpcFlagOf(index)]
  return startProcess('serf', ['agent', ...identity, `-retry-join=${addressOf(0)}`, '-retry-interval=1s', ...flags], {
    stdio: ['ignore', log, 'ignore'],
    buffer: false,
  })
}

export const serfGroup: Group = { start: (index) => startAgent(index, 'ignore') }

type RpcValue = number | string | { readonly [key: string]: RpcValue }

/** Encodes a value as MessagePack. Only supports numbers below 128, strings under 32 bytes and maps of those. */
const pack = (value: RpcValue): number[] => {
  if (typeof value === 'number') return [value]
  if (typeof value === 'string') return [0xa0 + value.length, ...Buffer.from(value)]
  const entries = Object.entries(value)
  return [0xde, 0, entries.length, ...entries.flat().flatMap(pack)]
}

/**
 * Sets tags over RPC, avoiding the cost of spawning a process. A call can take 5 s, so each gets its own connection and
 * we don't wait for the reply.
 */
export const sendTags = (index: number, tags: Readonly<Record<string, string>>): void => {
  const calls: RpcValue[] = [
    { Command: 'handshake', Seq: 0 },
    { Version: 1 },
    { Command: 'tags', Seq: 1 },
    { Tags: tags },
  ]
  const socket = connect(rpcPort, hostOf(index)).resume()
  socket.on('error', () => undefined) // the agent gets killed with calls still in flight
  socket.end(Buffer.from(calls.flatMap(pack)))
}

/** Asks an agent for its view of the cluster. */
export const viewOfAgent = async (index: number): Promise<Omit<NodeReport, 'port'>> => {
  const { stdout } = await execa('serf', ['members', rpcFlagOf(index), '-status=alive', '-format=json'])
  const { members } = JSON.parse(stdout) as { members: { tags: { load?: string } }[] }
  return { livePeers: members.length - 1, lastValue: Math.max(...members.map(({ tags }) => Number(tags.load ?? 0))) }
}
