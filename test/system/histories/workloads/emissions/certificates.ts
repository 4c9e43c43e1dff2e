import { isRight } from 'fp-ts/lib/Either.js'
import { map } from 'rxjs'
import type { SimulatedNetwork } from '../../../../../src/tools/testing/simulated-network.js'

/**
 * Marks every message as coming from a sender with a certificate, since the simulator has no TLS. Nodes then trust what
 * a sender says about unknown peers. Call this before any node is created.
 */
export const certifySenders = (network: SimulatedNetwork): void => {
  const createTransport = network.transport.bind(network)
  network.transport = (time) => {
    const transport = createTransport(time)
    const received$ = transport.received$.pipe(
      map((received) => {
        const { content } = received
        return isRight(content) ? { ...received, names: [content.right.sender.name] } : received
      }),
    )
    return Object.assign(transport, { received$ })
  }
}
