/** The variants of the model. Those with all rules must hold, and each one without a rule must fail. */

/** The constants that shard.pml explains. */
export interface Bounds {
  readonly names: number
  readonly failovers: number
  readonly commands: number
  readonly restarts: number
  readonly leaves: number
  readonly spares: number
  readonly firstReplicaSet: number
  readonly maxReplicaSet: number
  readonly sharedEpoch: number
  readonly runs: 'EVERY_ORDER' | 'SORTED_BY_EPOCH' | 'CLOCK_AHEAD'
}

export interface Variant {
  readonly name: string
  readonly bounds: Bounds
  /** The rule of rules.pml that this variant removes. */
  readonly without?: string
  /** Only `--all` checks a long variant. */
  readonly isLong: boolean
}

const defaults: Bounds = {
  names: 3,
  failovers: 3,
  commands: 1,
  restarts: 0,
  leaves: 0,
  spares: 0,
  firstReplicaSet: 3,
  maxReplicaSet: 3,
  sharedEpoch: 0,
  runs: 'EVERY_ORDER',
}
const sorted = { runs: 'SORTED_BY_EPOCH' } as const
const clockAhead = { failovers: 5, restarts: 2, firstReplicaSet: 2, maxReplicaSet: 1, runs: 'CLOCK_AHEAD' } as const
const youngerMembers = { restarts: 1, firstReplicaSet: 0, maxReplicaSet: 1 }
const loneOwner = { names: 2, leaves: 1, firstReplicaSet: 1 }

const holds = (name: string, bounds: Partial<Bounds>): Variant => ({
  name,
  bounds: { ...defaults, ...bounds },
  isLong: false,
})
const failsWithout = (rule: string, bounds: Partial<Bounds>): Variant => ({
  ...holds(`without-${rule}`, bounds),
  without: rule,
})
const long = (variant: Variant): Variant => ({ ...variant, isLong: true })

export const variants: readonly Variant[] = [
  holds('three-names', { commands: 2, restarts: 1 }),
  holds('replica-set-of-two', { restarts: 2, firstReplicaSet: 2 }),
  holds('shared-epoch', { restarts: 1, sharedEpoch: 3 }),
  holds('new-shard', { names: 2, restarts: 2, firstReplicaSet: 0 }),
  holds('younger-members', youngerMembers),
  holds('two-leaves', { leaves: 2, firstReplicaSet: 2 }),
  holds('spare', { spares: 1, restarts: 1, firstReplicaSet: 2 }),
  holds('spare-of-lone-owner', { spares: 1, restarts: 1, firstReplicaSet: 1 }),
  holds('two-spares', { spares: 2, commands: 2 }),
  holds('clock-ahead', clockAhead),
  holds('sorted-four-names', { ...sorted, names: 4, restarts: 1 }),
  long(holds('younger-replica-sets', { firstReplicaSet: 0 })),
  long(holds('three-names-two-restarts', { commands: 2, restarts: 2 })),
  long(holds('sorted-four-failovers', { ...sorted, failovers: 4, restarts: 2, firstReplicaSet: 2 })),
  long(holds('sorted-five-failovers', { ...sorted, failovers: 5, restarts: 1, firstReplicaSet: 1, maxReplicaSet: 1 })),

  failsWithout('commandWaitsForBackup', { failovers: 2 }),
  failsWithout('readWaitsForBackup', { failovers: 2 }),
  failsWithout('backupChecksEpoch', { failovers: 2 }),
  failsWithout('backupChecksVersion', { failovers: 2, commands: 2 }),

  failsWithout('failoverNeedsQuorum', { failovers: 2 }),
  failsWithout('halfNeedsRestart', { ...sorted, names: 2, firstReplicaSet: 2 }),
  failsWithout('restartIsNewProcess', { failovers: 2, restarts: 1 }),
  failsWithout('restartIsLaterProcess', clockAhead),
  failsWithout('newShardWaitsForNamed', { failovers: 2, firstReplicaSet: 0 }),
  failsWithout('votesNameOlderMembers', { failovers: 2, firstReplicaSet: 0 }),
  failsWithout('votesNamePromisedReplicaSets', youngerMembers),
  failsWithout('lossWaitsForAll', { ...sorted, restarts: 1 }),

  failsWithout('ownerPromisesFirst', { names: 2, restarts: 2, firstReplicaSet: 0 }),
  failsWithout('promiseNeedsHigherEpoch', { sharedEpoch: 3 }),
  failsWithout('promiseStopsOwner', { failovers: 2 }),
  failsWithout('newestConfigCounts', sorted),
  failsWithout('newestReplicaCounts', sorted),
  failsWithout('formerReplicaSetsCount', { ...sorted, failovers: 4, maxReplicaSet: 1 }),
  failsWithout('lossKeepsFormerReplicaSets', {
    ...sorted,
    failovers: 5,
    restarts: 1,
    firstReplicaSet: 1,
    maxReplicaSet: 1,
  }),
  failsWithout('lossIsReported', { ...sorted, failovers: 2, restarts: 2 }),
  failsWithout('installChecksEpoch', {}),
  failsWithout('ownerInstallsLast', loneOwner),
  failsWithout('acceptChecksEpoch', {}),
  failsWithout('acceptFollowsInstall', sorted),
  failsWithout('serveFollowsAccept', sorted),
  failsWithout('learnFollowsServe', { ...sorted, failovers: 4, maxReplicaSet: 1 }),
  failsWithout('learnChecksEpoch', {}),
  failsWithout('learnChecksBranch', { names: 2, restarts: 2, firstReplicaSet: 0, maxReplicaSet: 1 }),

  failsWithout('voterStays', loneOwner),
  failsWithout('offeredReplicaSetCounts', loneOwner),
  failsWithout('spareIsNewer', { spares: 2, failovers: 2 }),
  failsWithout('spareWithdrawsVote', { spares: 1, restarts: 1, firstReplicaSet: 1 }),
]
