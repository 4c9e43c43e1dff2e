import type { ValueCodec } from '../api/schema.js'
import type { Diagnostic, Namespace } from '../index.js'
import type { TypedMessages } from '../messages/index.js'
import type { Bundles } from './bundles.js'
import type { Placement } from './placement.js'
import type { Topics } from './protocol.js'
import type { EntitiesOptions } from './types.js'

export type AnyOptions = EntitiesOptions<unknown, unknown, unknown>

/** The options, checked and with their defaults. */
export interface Settings extends Pick<AnyOptions, 'reduce' | 'load' | 'save'> {
  readonly initialText: string
  readonly codec: ValueCodec
  readonly idleMs: number
  readonly timeoutMs: number
  readonly patienceMs: number
  readonly waitForBackup: boolean
}

/** What all parts of one type of entities share on a node. */
export interface EntitiesContext extends Settings, Pick<Namespace, 'clock' | 'scheduler'> {
  readonly messages: TypedMessages<Topics>
  readonly bundles: Bundles
  readonly placement: Placement
  /** Reports a problem. All shards have the same ones, so each kind appears at most once a minute. */
  readonly report: (kind: Diagnostic['kind'] & `entities-${string}`, detail: string) => void
}
