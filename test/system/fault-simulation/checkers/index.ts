import type { Codec } from '../../../../src/gossip/network/codec.js'
import type { GossipNode } from '../../../../src/gossip/core/node.js'
import type { Settings } from '../../../../src/gossip/core/state/settings.js'
import { indexesMatch } from './indexes.js'
import { memoryIsBounded } from './bounds.js'
import { theForgottenStayAway } from './forgotten-peers.js'
import { Ledger } from './ledger.js'
import { peersAreReal, eventsInOrder } from './membership-events.js'
import { messagesFit } from './messages.js'
import { neverGoesBack } from './monotonic.js'
import { noFalseNameConflicts } from './name-conflicts.js'
import { nothingComesBack } from './resurrection.js'
import type { Checker, Step } from './step.js'
import { updatesInOrder } from './update-order.js'
import { onlyWhatWasWritten } from './written-values.js'

export { noFalseFailures } from './false-failures.js'
export type { Checker, Step } from './step.js'

/** A rule violation found by a checker. */
export interface Violation {
  /** The name of the violated rule. */
  readonly rule: string
  readonly detail: string
}

/** Returns a function that runs every safety checker on a step. `settingsOf` lets each node have different settings. */
export const safetyCheckers = (
  settingsOf: (node: GossipNode) => Settings,
  codec: Codec,
): ((step: Step) => Violation[]) => {
  const ledger = new Ledger()
  const rules = Object.entries({
    'never goes back': inScans(neverGoesBack()),
    'only what was written': onlyWhatWasWritten(ledger),
    'nothing comes back': inScans(nothingComesBack()),
    'the forgotten stay away': inScans(theForgottenStayAway((node) => settingsOf(node).maxPeers)),
    'updates in order': updatesInOrder(),
    'events in order': inScans(eventsInOrder()),
    'peers are real': inScans(peersAreReal(ledger)),
    'indexes match': inScans(indexesMatch()),
    'memory is bounded': inScans((step: Step) => memoryIsBounded(settingsOf(step.node))(step)),
    'messages fit': messagesFit(codec),
    'no false name conflicts': noFalseNameConflicts(),
  })
  return (step) => {
    ledger.record(step.node)
    const violations: Violation[] = []
    for (const [rule, check] of rules) {
      const detail = check(step)
      if (detail !== undefined) violations.push({ rule, detail })
    }
    return violations
  }
}

/**
 * Runs a checker only on steps that include a scan. Use it for checkers that read nothing but replicas and membership
 * events, since a step with a membership event is always scanned.
 */
const inScans =
  (check: Checker): Checker =>
  (step) =>
    step.skipsScan ? undefined : check(step)
