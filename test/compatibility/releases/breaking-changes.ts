import type { Edit } from './builds.js'

/** A deliberate change to the current source that should break a rolling deploy. */
interface BreakingChange {
  readonly change: string
  readonly edits: readonly Edit[]
  /** The stage at which the test must detect the breakage. See `Breakage`. */
  readonly stage: string
  readonly feature: string
}

export const breakingChanges: readonly BreakingChange[] = [
  {
    change: 'messages and maps that change format without a version bump',
    edits: [
      {
        file: 'features/messages/delivery/registration.ts',
        before: "endpointKey = 'endpoint'",
        after: "endpointKey = 'other'",
      },
      { file: 'features/shared-map/format.ts', before: "replicaKey = 'replica'", after: "replicaKey = 'other'" },
    ],
    stage: 'upgrade of a',
    feature: 'shared map',
  },
  {
    change: 'a new version of the map row format',
    edits: [{ file: 'features/shared-map/format.ts', before: "'map-row', 1", after: "'map-row', 2" }],
    stage: 'upgrade of a',
    feature: 'start',
  },
  {
    change: 'a new state in job records',
    edits: [
      { file: 'features/jobs/record.ts', before: 'completed: 4 }', after: 'completed: 4, archived: 5 }' },
      { file: 'features/jobs/attempt.ts', before: "state: 'completed'", after: "state: 'archived'" },
      { file: 'features/jobs/once.ts', before: "record.state === 'completed'", after: "record.state !== 'failed'" },
    ],
    stage: 'upgrade of a',
    feature: 'jobs',
  },
  {
    change: 'a new version of the map file format',
    edits: [
      { file: 'features/shared-map/format.ts', before: "'map-file', 1", after: "'map-file', 2" },
      // Let the modified build read version 1 as well, so that only the rollback encounters an unreadable file.
      {
        file: 'features/shared-map/persistence/file-header.ts',
        before: 't.literal(fileFormat.version)',
        after: 't.number',
      },
      {
        file: 'features/shared-map/persistence/file-header.ts',
        before: 'version !== fileFormat.version',
        after: 'version > fileFormat.version',
      },
      {
        file: 'features/shared-map/persistence/file-log.ts',
        before: 'const appends = ',
        after: 'const appends = false && ',
      },
    ],
    stage: 'rollback of a',
    feature: 'start',
  },
]
