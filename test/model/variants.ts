/** The variants of the model. Those with all rules must hold, and each one without a rule must fail. */

/** The constants that shard.pml explains. */
export interface Bounds {
  readonly names: number
  readonly takeovers: number
  readonly commands: number
  readonly restarts: number
  readonly leaves: number
  readonly firstTeam: number
  readonly maxTeam: number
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
  takeovers: 3,
  commands: 1,
  restarts: 0,
  leaves: 0,
  firstTeam: 3,
  maxTeam: 3,
  sharedEpoch: 0,
  runs: 'EVERY_ORDER',
}
const sorted = { runs: 'SORTED_BY_EPOCH' } as const
const clockAhead = { takeovers: 5, restarts: 2, firstTeam: 2, maxTeam: 1, runs: 'CLOCK_AHEAD' } as const
const youngerMembers = { restarts: 1, firstTeam: 0, maxTeam: 1 }
const loneOwner = { names: 2, leaves: 1, firstTeam: 1 }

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
  holds('team-of-two', { restarts: 2, firstTeam: 2 }),
  holds('shared-epoch', { restarts: 1, sharedEpoch: 3 }),
  holds('new-shard', { names: 2, restarts: 2, firstTeam: 0 }),
  holds('younger-members', youngerMembers),
  holds('two-leaves', { leaves: 2, firstTeam: 2 }),
  holds('clock-ahead', clockAhead),
  holds('sorted-four-names', { ...sorted, names: 4, restarts: 1 }),
  long(holds('younger-teams', { firstTeam: 0 })),
  long(holds('three-names-two-restarts', { commands: 2, restarts: 2 })),
  long(holds('sorted-four-takeovers', { ...sorted, takeovers: 4, restarts: 2, firstTeam: 2 })),
  long(holds('sorted-five-takeovers', { ...sorted, takeovers: 5, restarts: 1, firstTeam: 1, maxTeam: 1 })),

  failsWithout('commandWaitsForBackup', { takeovers: 2 }),
  failsWithout('readWaitsForBackup', { takeovers: 2 }),
  failsWithout('backupChecksEpoch', { takeovers: 2 }),
  failsWithout('backupChecksVersion', { takeovers: 2, commands: 2 }),

  failsWithout('takeoverNeedsQuorum', { takeovers: 2 }),
  failsWithout('halfNeedsRestart', { ...sorted, names: 2, firstTeam: 2 }),
  failsWithout('restartIsNewProcess', { takeovers: 2, restarts: 1 }),
  failsWithout('restartIsLaterProcess', clockAhead),
  failsWithout('newShardWaitsForNamed', { takeovers: 2, firstTeam: 0 }),
  failsWithout('votesNameOlderMembers', { takeovers: 2, firstTeam: 0 }),
  failsWithout('votesNamePromisedTeams', youngerMembers),
  failsWithout('lossWaitsForAll', { ...sorted, restarts: 1 }),

  failsWithout('ownerPromisesFirst', { names: 2, restarts: 2, firstTeam: 0 }),
  failsWithout('promiseNeedsHigherEpoch', { sharedEpoch: 3 }),
  failsWithout('promiseStopsOwner', { takeovers: 2 }),
  failsWithout('newestConfigCounts', sorted),
  failsWithout('newestCopyCounts', sorted),
  failsWithout('formerTeamsCount', { ...sorted, takeovers: 4, maxTeam: 1 }),
  failsWithout('lossKeepsFormerTeams', { ...sorted, takeovers: 5, restarts: 1, firstTeam: 1, maxTeam: 1 }),
  failsWithout('lossIsReported', { ...sorted, takeovers: 2, restarts: 2 }),
  failsWithout('installChecksEpoch', {}),
  failsWithout('ownerInstallsLast', loneOwner),
  failsWithout('acceptChecksEpoch', {}),
  failsWithout('acceptFollowsInstall', sorted),
  failsWithout('serveFollowsAccept', sorted),
  failsWithout('learnFollowsServe', { ...sorted, takeovers: 4, maxTeam: 1 }),
  failsWithout('learnChecksEpoch', {}),
  failsWithout('learnChecksBranch', { names: 2, restarts: 2, firstTeam: 0, maxTeam: 1 }),

  failsWithout('voterStays', loneOwner),
  failsWithout('offeredTeamCounts', loneOwner),
]
