import type { TransportStreams } from '../transport-streams.js'
import type { HostNames } from '../host-names.js'
import type { Codec } from '../transport.js'
import type { OpenConnections } from './open-connections.js'
import type { NssocketTransportOptions } from './options.js'
import type { Tls } from './tls/tls.js'
import type { Watchdog } from './watchdog.js'

/** What all connections of a listening transport share. */
export interface Context {
  readonly codec: Codec
  readonly options: NssocketTransportOptions
  readonly names: HostNames
  readonly streams: TransportStreams
  readonly open: OpenConnections
  readonly watchdog: Watchdog
  /** For connections with certificates. */
  readonly tls: Tls | undefined
}
