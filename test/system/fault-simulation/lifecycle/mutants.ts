import type { Mutant } from '../mutants/mutants.js'
import type { HistoryKind } from './search.js'

export const mutants: readonly (Mutant & { readonly kind: HistoryKind; readonly rule: string })[] = [
  {
    name: 'leave-awaits-no-acknowledgment',
    file: 'leaving/flush.ts',
    text: '!fitsInGoodbye(state) && mayAnnounce(state)',
    replacement: 'false',
    kind: 'leaves',
    rule: 'every peer that can take the last writes gets them',
  },
  {
    name: 'leave-reports-no-writes',
    file: 'leaving/goodbye.ts',
    text: 'reportUnconfirmed(state, recipients)',
    replacement: '',
    kind: 'leaves',
    rule: 'the writer reports the writes that reach no peer',
  },
  {
    name: 'ready-without-the-members',
    file: '../node/runtime/status.ts',
    text: ' && this.knowsMembers',
    replacement: '',
    kind: 'starts',
    rule: "a ready node has every running member's keys",
  },
  {
    name: 'partial-copy-passes-for-whole',
    file: 'state/maps/copy.ts',
    text: 'delta.wholeAtVersion ?? 0',
    replacement: '0',
    kind: 'joins',
    rule: "a ready node has every running member's keys",
  },
  {
    name: 'joiner-introduces-itself-as-ready',
    file: 'joining/joining.ts',
    text: '!isPartOfJoin(merged)',
    replacement: 'false',
    kind: 'starts',
    rule: 'no node is seen as ready before it has the keys',
  },
  {
    name: 'reader-asks-for-no-expiries',
    file: 'expiry/abandoned-leases.ts',
    text: 'questions.dueWriters()',
    replacement: '[]',
    kind: 'backlogs',
    rule: 'an abandoned lease expires promptly',
  },
  {
    name: 'backlog-tolerates-no-pause',
    file: 'state/maps/expiry-holds.ts',
    text: "writer.status === 'alive' ? settings.pauseToleranceMs : 0",
    replacement: '0',
    kind: 'backlogs',
    rule: "a renewed lease doesn't expire",
  },
]
