// The recipe from docs/guides/kubernetes.md. `npm run test:kubernetes` runs it in a real cluster.
import { DiscoveryV1Api, KubeConfig, Observable, type ObservableMiddleware } from '@kubernetes/client-node'
import type { SeedFunction } from 'grapevine-rx'

/**
 * Lists a service's pods in this namespace, ready or not. The service must have a port named "gossip".
 *
 * A pod on a lost machine stays terminating, so we skip it after `graceMs` (its `terminationGracePeriodSeconds`).
 */
export const podsOf = (service: string, graceMs = 30_000): SeedFunction => {
  const config = new KubeConfig()
  config.loadFromCluster()
  const api = config.makeApiClient(DiscoveryV1Api)
  const namespace = config.getContextObject(config.currentContext)?.namespace ?? 'default'
  const query = { namespace, labelSelector: `kubernetes.io/service-name=${service}` }
  let endsMs = new Map<string, number>()
  return async (signal) => {
    const { items } = await api.listNamespacedEndpointSlice(query, { middleware: [abortedBy(signal)] })
    const pods = items.flatMap(({ addressType, ports, endpoints }) => {
      const port = ports?.find(({ name }) => name === 'gossip')?.port
      if (port === undefined) return []
      const seedOf = (host: string): string => (addressType === 'IPv6' ? `[${host}]:${port}` : `${host}:${port}`)
      return (endpoints ?? []).flatMap(({ addresses, conditions }) =>
        addresses.map((host) => ({ seed: seedOf(host), isTerminating: conditions?.terminating === true })),
      )
    })
    const nowMs = performance.now()
    const terminating = pods.filter(({ isTerminating }) => isTerminating)
    endsMs = new Map(terminating.map(({ seed }) => [seed, endsMs.get(seed) ?? nowMs + graceMs]))
    return pods.map(({ seed }) => seed).filter((seed) => nowMs < (endsMs.get(seed) ?? Infinity))
  }
}

/** Makes requests abortable. The client has no timeout, so a hung one would keep the process alive after `leave`. */
const abortedBy = (signal: AbortSignal): ObservableMiddleware => ({
  pre: (request) => {
    request.setSignal(signal)
    return new Observable(Promise.resolve(request))
  },
  post: (response) => new Observable(Promise.resolve(response)),
})
