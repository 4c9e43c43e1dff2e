import type { Gossip } from 'grapevine-rx'
import { type NodeOptions, SimulatedCluster } from 'grapevine-rx/testing'
import type { Observable } from 'rxjs'

/** Starts two simulated nodes that know each other. */
export const twoNodes = (optionsOfB: NodeOptions = {}) => {
  const cluster = new SimulatedCluster()
  const a = cluster.start('a')
  const b = cluster.start('b', optionsOfB)
  for (const node of [a, b]) node.diagnostics$.subscribe()
  cluster.runUntilSettled()
  return { cluster, a, b }
}

export const oneNode = (): Gossip => new SimulatedCluster().start('a')

/** Returns a list that fills with a stream's values, followed by its error if it fails. */
export const collect = <T>(stream$: Observable<T>): (T | string)[] => {
  const values: (T | string)[] = []
  stream$.subscribe({ next: (value) => values.push(value), error: (error: unknown) => values.push(String(error)) })
  return values
}

/** Returns how many virtual seconds some work takes to finish or fail. */
export const secondsOf = async (cluster: SimulatedCluster, work: Promise<unknown>): Promise<number> => {
  const startMs = cluster.now()
  await cluster.settle(work.catch(String))
  return Math.round((cluster.now() - startMs) / 1000)
}
