import type { Namespace } from '../index.js'
import type { Placement } from './cluster/placement.js'
import type { RpcBatcher } from './cluster/rpc-batcher.js'
import type { TypeMessages } from './cluster/type-messages.js'
import type { Reports } from './reports.js'
import type { Settings } from './settings.js'

/** The settings and services that all components of one entity type share on one node. */
export interface EntitiesContext extends Settings, Pick<Namespace, 'clock' | 'scheduler' | 'random'> {
  readonly messages: TypeMessages
  readonly rpcs: RpcBatcher
  readonly placement: Placement
  readonly reports: Reports
  /** Returns a globally unique key for a new event. */
  readonly newKey: () => string
}
