// The recipe of docs/guides/kubernetes.md. `npm run test:kubernetes` runs it in a real cluster.
import { DiscoveryV1Api, KubeConfig, Observable, type ObservableMiddleware } from '@kubernetes/client-node'
import type { SeedFunction } from 'grapevine-rx'

/** The pods of a service in the namespace of this pod, ready or not. The service must have a port named "gossip". */
export const podsOf = (service: string): SeedFunction => {
  const config = new KubeConfig()
  config.loadFromCluster()
  const api = config.makeApiClient(DiscoveryV1Api)
  const namespace = config.getContextObject(config.currentContext)?.namespace ?? 'default'
  const query = { namespace, labelSelector: `kubernetes.io/service-name=${service}` }
  return async (signal) => {
    const { items } = await api.listNamespacedEndpointSlice(query, { middleware: [abortedBy(signal)] })
    return items.flatMap(({ addressType, ports, endpoints }) => {
      const port = ports?.find(({ name }) => name === 'gossip')?.port
      if (port === undefined) return []
      const hosts = endpoints.flatMap(({ addresses }) => addresses)
      return hosts.map((host) => (addressType === 'IPv6' ? `[${host}]:${port}` : `${host}:${port}`))
    })
  }
}

/** The client has no timeout. A request to a silent API server would keep the process alive after `leave`. */
const abortedBy = (signal: AbortSignal): ObservableMiddleware => ({
  pre: (request) => {
    request.setSignal(signal)
    return new Observable(Promise.resolve(request))
  },
  post: (response) => new Observable(Promise.resolve(response)),
})
