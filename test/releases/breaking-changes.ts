import type { Edit } from './builds.js'

/** A change of today's sources that breaks a deploy. */
interface BreakingChange {
  readonly change: string
  readonly edits: readonly Edit[]
  /** Where the test must notice it: see `Breakage`. */
  readonly stage: string
  readonly feature: string
}

export const breakingChanges: readonly BreakingChange[] = [
  {
    change: 'other messages and maps under the same version',
    edits: [
      { file: 'messages/delivery/registration.ts', before: "endpointKey = 'endpoint'", after: "endpointKey = 'other'" },
      { file: 'shared-map/format.ts', before: "replicaKey = 'replica'", after: "replicaKey = 'other'" },
    ],
    stage: 'upgrade of a',
    feature: 'shared map',
  },
  {
    change: 'one more RPC in a failover',
    edits: [
      {
        file: 'entities/replicated/failover/failover.ts',
        before: 'this.#install$({ config, branch, sources }),',
        after: `merge(...replicasIn(replicaSet).map((to) => rpcs.ask$(to, { ...acceptRpc, name: 'reserve' }, config))),
          this.#install$({ config, branch, sources }),`,
      },
      {
        file: 'entities/replicated/shards/shard-host.ts',
        before: 'rpcs.answer(runRpc,',
        after: `rpcs.answer({ ...acceptRpc, name: 'reserve' }, (_, respond) => respond({ kind: 'done' }))
          rpcs.answer(runRpc,`,
      },
    ],
    stage: 'upgrade of a',
    feature: 'entities with a backup',
  },
  {
    change: 'other bits of the hash in shardOf',
    edits: [
      {
        file: 'entities/cluster/replica-set.ts',
        before: 'mixed(fnv(id)) % shardCount',
        after: 'mixed(fnv(id)) >>> 26',
      },
    ],
    stage: 'upgrade of a',
    feature: 'entities with a backup',
  },
  {
    change: 'one more state of the record of a job',
    edits: [
      { file: 'jobs/record.ts', before: 'completed: 4 }', after: 'completed: 4, archived: 5 }' },
      { file: 'jobs/attempt.ts', before: "state: 'completed'", after: "state: 'archived'" },
      { file: 'jobs/create-jobs.ts', before: "record.state === 'completed'", after: "record.state !== 'failed'" },
    ],
    stage: 'upgrade of a',
    feature: 'jobs',
  },
  {
    change: 'the next version of the file of a map',
    edits: [
      { file: 'shared-map/format.ts', before: "'map-file', 1", after: "'map-file', 2" },
      // The changed build still reads version 1, so only the rollback meets a file that it cannot read.
      { file: 'shared-map/map-file.ts', before: 't.literal(fileFormat.version)', after: 't.number' },
      {
        file: 'shared-map/map-file.ts',
        before: 'version !== fileFormat.version',
        after: 'version > fileFormat.version',
      },
      { file: 'shared-map/map-file.ts', before: 'const appends = ', after: 'const appends = false && ' },
    ],
    stage: 'rollback of a',
    feature: 'start',
  },
]
