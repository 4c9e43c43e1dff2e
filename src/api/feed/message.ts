import type { Failure, MembershipEvent } from '../../core/events.js'
import type { Json } from '../../core/lib/json.js'
import type { Status } from '../../core/protocol/message.js'

/** One member of the cluster with its values, ready for JSON. */
export interface MemberView<V extends object = Record<string, Json>> {
  readonly name: string
  /** `host:port` */
  readonly address: string
  readonly status: Status
  /** Since when the member has this status, in Unix ms by the clock of the node that serves the feed. */
  readonly since: number
  /** The last failure that the serving node saw, also from before the page was opened. */
  readonly lastFailure?: Failure | undefined
  readonly values: Readonly<Partial<V>>
}

/** One message of the feed. */
export interface ClusterFeedMessage<V extends object = Record<string, Json>> {
  /** `all`: the members replace everything known before. `changes`: they are new or have changed. */
  readonly kind: 'all' | 'changes'
  readonly members: readonly MemberView<V>[]
  /** Names of members that the cluster no longer remembers. */
  readonly forgotten: readonly string[]
  /** The membership events since the previous message. */
  readonly events: readonly MembershipEvent[]
}
