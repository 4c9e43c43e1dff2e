import type { Mutant } from '../mutants/mutants.js'
import { type HistoryKind, rules } from './histories.js'

const majority = '../node/contact/majority.ts'
const watch = '../node/contact/watch-contact.ts'
export const mutants: readonly (Mutant & {
  readonly kind: HistoryKind
  readonly rule: string
  readonly size?: number
})[] = [
  {
    name: 'answers-count-for-the-whole-tolerance',
    file: watch,
    text: 'Math.min(pauseToleranceMs / 2, beforeCrashMs)',
    replacement: 'pauseToleranceMs',
    kind: 'cuts',
    rule: rules.margin,
  },
  {
    name: 'newcomer-inherits-no-roster',
    file: majority,
    text: 'newest.epoch > before.roster.epoch',
    replacement: 'false',
    kind: 'cuts',
    rule: rules.staysFalse,
  },
  {
    name: 'lost-voters-count-forever',
    file: majority,
    text: 'giveUpAfterMs = 60_000',
    replacement: 'giveUpAfterMs = Infinity',
    kind: 'refills',
    rule: rules.regains,
  },
  {
    name: 'refilled-side-does-not-wait',
    file: majority,
    text: 'giveUpAfterMs = 60_000',
    replacement: 'giveUpAfterMs = 30_000',
    kind: 'refills',
    rule: rules.waits,
  },
  {
    name: 'one-newcomer-refills-a-side',
    file: majority,
    text: 'newcomers >= Math.min(silent, live.length)',
    replacement: 'newcomers > 0',
    kind: 'refills',
    rule: rules.staysFalse,
  },
  {
    name: 'restarted-side-is-not-refilled',
    file: majority,
    text: 'Math.min(silent, live.length)',
    replacement: 'silent',
    kind: 'refills',
    size: 5, // so that a side can be smaller than the voters that it has lost
    rule: rules.regains,
  },
  {
    name: 'lone-node-gives-up',
    file: majority,
    text: ' && live.length > 1',
    replacement: '',
    kind: 'refills',
    rule: rules.staysFalse,
  },
  {
    name: 'only-our-own-connections-count',
    file: 'wiring/detection.ts',
    text: 'probeOverInbound(toContact$, control$, ask, state),',
    replacement: '',
    kind: 'firewalls',
    rule: rules.regains,
  },
  {
    name: 'inbound-answers-count-too-long',
    file: 'failure-detection/contact-probes.ts',
    text: 'reached(sentMs)',
    replacement: 'reached(sentMs + 2000)',
    kind: 'firewalls',
    rule: rules.margin,
  },
  {
    name: 'getter-reads-no-clock',
    file: watch,
    text: 'isInContactAt(latest, clock())',
    replacement: 'isInContact(latest)',
    kind: 'pauses',
    rule: rules.pause,
  },
  {
    name: 'contact-survives-a-suspend',
    file: majority,
    text: ' && suspendedMsBetween(at, now) === 0',
    replacement: '',
    kind: 'pauses',
    rule: rules.pause,
  },
  {
    name: 'exited-peers-still-vote',
    file: majority,
    text: ' || peer.liveness.hasExited || peer.liveness.isPortClosed',
    replacement: '',
    kind: 'changes',
    rule: rules.noFalseAlarm,
  },
  {
    name: 'answers-are-renewed-too-late',
    file: majority,
    text: '(everyone.length - 1 <= fewPeers ? 4 : 2)',
    replacement: '1.2',
    kind: 'losses',
    size: 2, // where the checker excuses some alarms
    rule: rules.noFalseAlarm,
  },
  {
    name: 'every-node-probes-unasked',
    file: 'wiring/detection.ts',
    text: 'silentPeers(heartbeats$, state),',
    replacement: 'heartbeats$.pipe(filterMap(() => state.peers.live.pick(state.random, 1)[0])),',
    kind: 'silences',
    rule: rules.silent,
  },
]
