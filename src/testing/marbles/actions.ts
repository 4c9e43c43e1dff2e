import type { Schema } from '../../api/schema.js'
import type { LinkRule } from '../link.js'
import type { SimulatedCluster } from '../simulated-cluster.js'
import type { InputsFor, NodeOptions, ValuesFor } from '../simulated-cluster-options.js'

/** An event on the timeline of a cluster. */
export type Action<S extends object = Schema> = (cluster: SimulatedCluster<S>) => void

/** The events that a timeline can contain. */
export interface Actions<S extends object = Schema> {
  /** Splits the network: nodes reach those of their own group only. Nodes that are not named form one more group. */
  readonly partition: (...groups: readonly (readonly string[])[]) => Action<S>
  /** Ends the partition and every cut. */
  readonly heal: () => Action<S>
  /** Cuts the link between two nodes. */
  readonly cut: (one: string, other: string) => Action<S>
  /** Changes all links: `links({ loss: 0.2 })`. */
  readonly links: (rule: Partial<LinkRule>) => Action<S>
  /** Starts a new node. */
  readonly start: (node: string, options?: NodeOptions<S>) => Action<S>
  /** Kills a process. It sends no goodbye. */
  readonly crash: (node: string) => Action<S>
  /** Starts it again under its name, with an empty map. */
  readonly restart: (node: string) => Action<S>
  /** Says goodbye and stops. */
  readonly leave: (node: string) => Action<S>
  /** Pauses a process, like SIGSTOP. */
  readonly pause: (node: string) => Action<S>
  readonly resume: (node: string) => Action<S>
  /** A node publishes a value, for a while if `forMs` is given. */
  readonly set: <K extends keyof InputsFor<S> & string>(
    node: string,
    key: K,
    value: InputsFor<S>[K],
    forMs?: number,
  ) => Action<S>
  /** A node withdraws a value. */
  readonly unset: (node: string, key: keyof ValuesFor<S> & string) => Action<S>
}

/** The actions for clusters of one schema. */
export const actionsFor = <S extends object>(): Actions<S> => ({
  partition:
    (...groups) =>
    (cluster) =>
      cluster.network.partition(...groups),
  heal: () => (cluster) => cluster.network.heal(),
  cut: (one, other) => (cluster) => cluster.network.cut(one, other),
  links: (rule) => (cluster) => cluster.network.setLinks(rule),
  start: (node, options) => (cluster) => void cluster.start(node, options),
  crash: (node) => (cluster) => cluster.crash(node),
  restart: (node) => (cluster) => void cluster.restart(node),
  leave: (node) => (cluster) => cluster.leave(node),
  pause: (node) => (cluster) => cluster.pause(node),
  resume: (node) => (cluster) => cluster.resume(node),
  set: (node, key, value, forMs) => (cluster) => {
    const expiresAt = forMs === undefined ? undefined : cluster.time(node).clock().wallMs + forMs
    cluster.gossip(node).set(key, value, expiresAt)
  },
  unset: (node, key) => (cluster) => cluster.gossip(node).delete(key),
})
