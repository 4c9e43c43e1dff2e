import type { Observable, SchedulerLike } from 'rxjs'
import type { ValueCodec } from '../api/options/value-codec.js'
import type { Diagnostic, Namespace, PeerName } from '../index.js'
import type { TypedMessages } from '../messages/index.js'
import type { Placement } from './placement.js'
import type { Change, Protocol } from './protocol.js'
import type { EntitiesOptions } from './types.js'

/** The options, checked and with their defaults. */
export interface Settings extends Pick<
  EntitiesOptions<unknown, unknown, unknown>,
  'reduce' | 'load' | 'save' | 'role'
> {
  readonly initialText: string
  readonly codec: ValueCodec
  readonly idleMs: number
  readonly timeoutMs: number
  readonly patienceMs: number
  readonly waitForBackup: boolean
}

/** What all parts of one type of entities share on a node. */
export interface EntitiesContext extends Settings, Pick<Namespace, 'clock' | 'random'> {
  readonly messages: TypedMessages<Protocol>
  readonly placement: Placement
  readonly scheduler: SchedulerLike
  /** Emits whether the backup has applied a change. */
  readonly append$: (backup: PeerName, change: Change) => Observable<boolean>
  /** Reports a problem. All shards have the same ones, so each kind appears once in a while. */
  readonly report: (kind: Diagnostic['kind'] & `entities-${string}`, detail: string) => void
  readonly conflict: (id: string, keptText: string, droppedText: string) => void
}
