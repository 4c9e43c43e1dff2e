import type { Namespace } from '../index.js'
import type { Placement } from './cluster/placement.js'
import type { RpcBatcher } from './cluster/rpc-batcher.js'
import type { TypeMessages } from './cluster/type-messages.js'
import type { Reports } from './reports.js'
import type { Settings } from './settings.js'

/** What all parts of one type of entities on one node share. */
export interface EntitiesContext extends Settings, Pick<Namespace, 'clock' | 'scheduler' | 'random'> {
  readonly messages: TypeMessages
  readonly rpcs: RpcBatcher
  readonly placement: Placement
  readonly reports: Reports
  /** The key of a new event. No other event has it, on any process. */
  readonly newKey: () => string
}
