import type { Mutant } from '../../../system/fault-simulation/mutants/mutants.js'
import type * as properties from './index.js'

export interface MapMutant extends Mutant {
  /** The property that must catch the mutant. */
  readonly property: keyof typeof properties
}

const inMaps = (file: string): string => `../../features/shared-map/${file}`

export const mutants: readonly MapMutant[] = [
  {
    name: 'outdated-value-is-accepted',
    file: inMaps('table/outdated.ts'),
    text: 'Math.floor(entry.stamp / 1000) <= purgedUntilMs',
    replacement: 'false',
    property: 'deletedStaysDeleted',
  },
  {
    name: 'mark-covers-unseen-writes',
    file: inMaps('table/writer-marks.ts'),
    text: 'stamp <= this.stampOf(writerId)',
    replacement: 'this.stampOf(writerId) >= 0',
    property: 'deletedStaysDeleted',
  },
  {
    name: 'marks-ignore-values-with-a-ttl',
    file: inMaps('table/outdated.ts'),
    text: 'entry.value !== undefined',
    replacement: 'entry.expiresAt === undefined',
    property: 'deletedStaysDeleted',
  },
  {
    name: 'lock-ignores-rivals',
    file: inMaps('persistence/file-lock.ts'),
    text: 'const others = yield* this.#otherClaims()',
    replacement: 'const others = []',
    property: 'confirmedStaysInFile',
  },
  {
    name: 'woken-process-keeps-saving',
    file: inMaps('persistence/map-file.ts'),
    text: 'if (hasRelocked) this.#log.restartLoading()',
    replacement: '',
    property: 'confirmedStaysInFile',
  },
  {
    name: 'no-hold-after-a-stall',
    file: inMaps('expiry-hold.ts'),
    text: 'this.#hold(stalledAtMs)',
    replacement: 'undefined',
    property: 'renewedDoesNotExpire',
  },
  {
    name: 'hold-has-no-limit',
    file: inMaps('expiry-hold.ts'),
    text: 'merge(caughtUp$, limit$)',
    replacement: 'caughtUp$',
    property: 'renewedDoesNotExpire',
  },
  {
    name: 'queued-renewal-ignores-skew',
    file: inMaps('table/entries.ts'),
    text: 'writerLagMs(current)',
    replacement: '0',
    property: 'renewedDoesNotExpire',
  },
  {
    name: 'ttl-follows-clock-steps',
    file: inMaps('table/clock-steps.ts'),
    text: 'this.#steppedMs += stepMs',
    replacement: '',
    property: 'renewedDoesNotExpire',
  },
  {
    name: 'renewal-waits-behind-backlog',
    file: inMaps('replication/renewals.ts'),
    text: 'progress.hasBacklog(replica)',
    replacement: 'false',
    property: 'renewedDoesNotExpire',
  },
]
