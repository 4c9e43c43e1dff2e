import { createInterface } from 'node:readline'
import { filter, firstValueFrom, fromEvent, interval, map, merge, type Observable, share } from 'rxjs'
import { generateKey } from '../../src/gossip/network/security/keyring.js'
import { forkNode, type RunningProcess } from '../../test/support/processes.js'
import { socketsOf } from '../idle/processes.js'
import type { NodeEvent, StartNode } from '../lib/systems.js'
import { sendTags, startAgent } from '../serf/agents.js'
import type { HostMessage, HostSetup, Order, Sample } from './host-process.js'

/** The processes that run a cluster's nodes. Every node uses encryption and has its own loopback address. */
export interface Hosts {
  readonly startNode: StartNode
  readonly processes: readonly RunningProcess[]
  readonly samples$: Observable<Sample>
}

/**
 * Starts one process for the seed, plus `count` processes that host the other nodes round-robin. Resolves once they
 * have all loaded the package.
 */
export const sharedProcesses = async (count: number, slowdown: number): Promise<Hosts> => {
  const setup: HostSetup = { key: generateKey(), slowdown, epochMs: Date.now() }
  const file = new URL('host-process.js', import.meta.url)
  const processes = Array.from({ length: 1 + count }, () => forkNode(file, [JSON.stringify(setup)]))
  await Promise.all(processes.map((process) => process.nextMessage()))
  const messages$ = merge(
    ...processes.map(({ child }) => fromEvent(child, 'message', (message: HostMessage) => message)),
  ).pipe(share())
  const reporters = new Map<string, (event: NodeEvent) => void>()
  messages$.pipe(filter((message) => message.kind === 'events')).subscribe(({ events }) => {
    for (const { host, ...event } of events) reporters.get(host)!(event)
  })
  const started$ = messages$.pipe(filter((message) => message.kind === 'started'))
  const startNode: StartNode = async (seeds, report) => {
    const index = reporters.size
    const host = `127.1.${1 + Math.floor(index / 250)}.${1 + (index % 250)}`
    const order = (message: Order): void => processes[index === 0 ? 0 : 1 + (index % count)]!.send(message)
    reporters.set(host, report)
    order({ kind: 'start', host, seeds })
    // eslint-disable-next-line rxjs-x/no-ignored-default-value -- the events of a process never complete
    const { name } = await firstValueFrom(started$.pipe(filter((started) => started.host === host)))
    return {
      name,
      set: (key, value) => order({ kind: 'set', host, key, value }),
      kill: () => order({ kind: 'kill', host }),
      leave: () => order({ kind: 'leave', host }),
    }
  }
  const samples$ = messages$.pipe(
    filter((message) => message.kind === 'sample'),
    map(({ sample }) => sample),
  )
  return { startNode, processes, samples$ }
}

const serfEvents: Readonly<Record<string, NodeEvent['kind']>> = {
  Join: 'joined',
  Update: 'updated',
  Failed: 'failed',
  Leave: 'left',
}

/**
 * Runs each node as a Serf agent, with the first as the seed. Don't use `processes` or `samples$` after an agent has
 * exited.
 */
export const serfAgents = (): Hosts => {
  const key = generateKey()
  const processes: RunningProcess[] = []
  const startNode: StartNode = (_seeds, report) =>
    new Promise((started) => {
      const index = processes.length
      const name = `n${index}`
      const agent = startAgent(index, 'pipe', `-encrypt=${key}`)
      processes.push(agent)
      const node = {
        name,
        set: (_key: string, value: number) => sendTags(index, { load: String(value) }),
        kill: () => void agent.kill('SIGKILL'),
        leave: () => void agent.kill('SIGINT'),
      }
      createInterface(agent.child.stdout!).on('line', (line) => {
        const [, event = '', peer = ''] = /EventMember(\w+): (\S+)/.exec(line) ?? []
        const kind = serfEvents[event]
        // The first event that an agent logs is its own join.
        if (peer === name) started(node)
        else if (kind !== undefined) report({ kind, peer })
      })
    })
  const samples$ = interval(1000).pipe(map(() => ({ sockets: Math.max(...processes.map(socketsOf)) })))
  return { startNode, processes, samples$ }
}
