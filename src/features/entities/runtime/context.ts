import type { Observable } from 'rxjs'
import type { Namespace } from '../../../gossip/index.js'
import type { Placement } from '../cluster/placement.js'
import type { RpcBatcher } from '../cluster/rpc-batcher.js'
import type { TypeMessages } from '../cluster/type-messages.js'
import type { Reports } from '../reports.js'
import type { EntitySettings } from '../settings.js'
import type { DeadLetter } from '../dead-letter-types.js'
import type { EffectCounter } from './outbox/effect-counter.js'
import type { Semaphore } from './semaphore.js'
import type { SendSystemCommand } from './system-commands.js'
import type { DispatchOptions } from '../types.js'
import type { WaitingEvent } from './record.js'

/** Why an event is given up. */
export interface Abandonment extends Pick<DeadLetter, 'reason' | 'attempts'> {
  readonly thrown: unknown
}

/** The part of `EntitiesContext` from which the relay and the timer guard are built. */
export interface RuntimeContext extends EntitySettings, Pick<Namespace, 'clock' | 'scheduler' | 'random'> {
  readonly type: string
  /** The name of this cluster, if it uses the store of another cluster through `shareWith`. */
  readonly guestCluster?: string | undefined
  readonly messages: TypeMessages
  readonly rpcs: RpcBatcher
  readonly placement: Placement
  readonly reports: Reports
  /** Returns a globally unique key for a new event or claim. */
  readonly newKey: () => string
  readonly dispatch: (id: string, name: string, input: unknown, options?: DispatchOptions) => Promise<unknown>
  readonly send$: SendSystemCommand
  readonly addDeadLetter$: (id: string, event: WaitingEvent, abandonment: Abandonment) => Observable<unknown>
  readonly markDelivered$: (key: string) => Observable<unknown>
  /** See `isolationOf`. */
  readonly isolation: Semaphore
  readonly effectCounter: EffectCounter
}
