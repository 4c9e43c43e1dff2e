import { execa } from 'execa'
import { startProcess } from '../../test/support/processes.js'
import type { NodeReport } from '../idle/node.js'
import type { Group } from '../idle/processes.js'

const addressOf = (index: number): string => `127.0.2.${index + 1}:7200`
const rpcFlagOf = (index: number): string => `-rpc-addr=127.0.2.${index + 1}:7201`

/** A cluster of Serf agents with default options. */
export const serfGroup: Group = {
  start: (index) => {
    const identity = [`-node=n${index}`, `-bind=${addressOf(index)}`, rpcFlagOf(index)]
    return startProcess('serf', ['agent', ...identity, `-retry-join=${addressOf(0)}`, '-retry-interval=1s'], {
      stdio: 'ignore',
    })
  },
}

/** A tag is Serf's counterpart of a value. */
export const setTag = async (index: number, value: number): Promise<void> => {
  await execa('serf', ['tags', rpcFlagOf(index), '-set', `load=${value}`])
}

/** Asks an agent for its view of the cluster. */
export const viewOfAgent = async (index: number): Promise<Omit<NodeReport, 'port'>> => {
  const { stdout } = await execa('serf', ['members', rpcFlagOf(index), '-status=alive', '-format=json'])
  const { members } = JSON.parse(stdout) as { members: { tags: { load?: string } }[] }
  return { livePeers: members.length - 1, lastValue: Math.max(...members.map(({ tags }) => Number(tags.load ?? 0))) }
}
