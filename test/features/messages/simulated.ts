import type { Diagnostic } from 'grapevine-rx'
import { createMessages, type LostMessage, type MessagesOptions } from 'grapevine-rx/messages'
import { SimulatedCluster, type SimulatedClusterOptions } from 'grapevine-rx/testing'
import { type Observable, tap } from 'rxjs'

/**
 * Enables messaging on a simulated node. Records messages on topic `x` and gaps in `received`, lost messages in `lost`,
 * and messaging diagnostics in `diagnostics`.
 */
export const attach = (cluster: SimulatedCluster, host: string, options: MessagesOptions = {}) => {
  const gossip = cluster.gossip(host)
  const messages = createMessages(gossip, options)
  const received: unknown[] = []
  const lost: LostMessage[] = []
  messages.of$('x').subscribe(({ value }) => received.push(value))
  messages.lost$.subscribe((message) => lost.push(message))
  messages.gaps$.subscribe((gap) => received.push(gap))
  const diagnostics: Diagnostic[] = []
  gossip.diagnostics$.subscribe((one) => /^(messages|handler)-/.test(one.kind) && diagnostics.push(one))
  return { ...messages, name: gossip.name, received, lost, diagnostics }
}

export type Member = ReturnType<typeof attach>

/** Starts three nodes, with open connections between all of them. */
export const startThree = (options: MessagesOptions = {}, clusterOptions: SimulatedClusterOptions = {}) => {
  const cluster = new SimulatedCluster({ seed: 7, link: { latencyMs: 1 }, ...clusterOptions })
  cluster.startMany(['a', 'b', 'c'])
  const start = (host: string): Member => attach(cluster, host, options)
  const a = start('a')
  const b = start('b')
  const c = start('c')
  cluster.advanceBy(5000)
  for (const member of [a, b, c]) member.broadcast('connect', null)
  cluster.advanceBy(1000)
  return { cluster, a, b, c }
}

/** Collects a stream's values, followed by its error code if it fails. */
export const outcomeOf = (stream$: Observable<unknown>): unknown[] => {
  const outcome: unknown[] = []
  stream$.subscribe({
    next: (value) => outcome.push(value),
    error: (error: unknown) => outcome.push((error as { code: string }).code),
  })
  return outcome
}

/** Advances virtual time in steps of 10 ms, and lets promises settle between them. */
export const advanceAsync = async (cluster: SimulatedCluster, ms: number): Promise<void> => {
  for (let passedMs = 0; passedMs < ms; passedMs += 10) {
    cluster.advanceBy(10)
    await new Promise(setImmediate)
  }
}

export const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i)

/**
 * Silently drops frames on the connections that `host` dials from now on. `dialled` is called once per connection, and
 * returns a function that says whether to drop that connection's frames. The handshake's salt still gets through, so
 * the node doesn't look for a relay.
 */
export const silenceDials = (cluster: SimulatedCluster, host: string, dialled: () => () => boolean): void => {
  const connections = cluster.network.transportAt(cluster.gossip(host).address)!.connections!
  const { dial$ } = connections
  jest.spyOn(connections, 'dial$').mockImplementation((to) =>
    dial$(to).pipe(
      tap((connection) => {
        const { write } = connection
        const isSilent = dialled()
        Object.assign(connection, {
          write: (...parts: Buffer[]) => (isSilent() && parts[0]![0] !== 0) || write(...parts),
        })
      }),
    ),
  )
}
