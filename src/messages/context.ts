import type { SchedulerLike } from 'rxjs'
import type { Gossip, PeerName } from '../index.js'
import type { Admit } from '../api/options/admit.js'
import type { Keyring } from '../network/security/keyring.js'
import type { Connections } from './connections.js'
import type { Directory } from './directory.js'

/** What all parts of one node's messages share. */
export interface Context {
  readonly gossip: Pick<Gossip, 'address' | 'suspect'>
  readonly name: PeerName
  /** Identifies this process among all that have had its name. */
  readonly run: string
  readonly directory: Directory
  readonly maxMessageBytes: number
  readonly maxQueuedBytes: number
  readonly keyring: Keyring | undefined
  readonly admit: Admit | undefined
  readonly connections: Connections
  readonly scheduler: SchedulerLike
}
