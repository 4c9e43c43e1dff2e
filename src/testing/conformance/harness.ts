import type { Address } from '../../core/lib/address.js'
import type { Transport } from '../../network/transport/transport.js'

/** Describes a transport to the conformance checks. */
export interface TransportHarness {
  /** Creates a transport that does not listen yet. All transports that it creates must be able to reach each other. */
  readonly create: () => Transport
  /** The largest encoded message that the transport must carry. Default 65536. */
  readonly maxMessageBytes?: number
  /** Runs the checks with encrypted messages: keys as in the option `encryptionKeys` of a node. */
  readonly keys?: readonly string[]
  /** Where to listen; port 0 takes a free one. */
  readonly bind: Address
  /** An IPv6 address to listen on, such as `::1`. Without it, IPv6 is not checked. */
  readonly bindIpv6?: Address
  /** A host name to listen on, such as `localhost`. Without it, names are not checked. */
  readonly bindName?: Address
  /** Whether the transport reports addresses at which no process listens. Default `true`. */
  readonly noticesUnreachable?: boolean
  /** The timeout for each expected event. Default 5000. */
  readonly patienceMs?: number
}

/** One requirement for transports. `run` rejects with an error that describes the violation. */
export interface ConformanceCheck {
  readonly name: string
  readonly run: () => Promise<void>
}
