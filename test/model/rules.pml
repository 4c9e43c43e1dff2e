/* The rules that keep a shard safe. For each of them, variants.ts has a variant that removes it and must fail. */
mtype = {
  /* commands.pml */
  commandWaitsForBackup,
  readWaitsForBackup,
  backupChecksEpoch,
  backupChecksVersion,

  /* quorum.pml */
  takeoverNeedsQuorum,
  halfNeedsRestart,
  restartIsNewProcess,
  restartIsLaterProcess,
  newShardWaitsForNamed,
  votesNameOlderMembers,
  votesNamePromisedTeams,
  lossWaitsForAll,

  /* takeover.pml */
  ownerPromisesFirst,
  promiseNeedsHigherEpoch,
  promiseStopsOwner,
  newestConfigCounts,
  newestCopyCounts,
  formerTeamsCount,
  lossKeepsFormerTeams,
  lossIsReported,
  installChecksEpoch,
  ownerInstallsLast,
  acceptChecksEpoch,
  acceptFollowsInstall,
  serveFollowsAccept,
  learnFollowsServe,
  learnChecksEpoch,
  learnChecksBranch,

  /* leaves.pml */
  voterStays,
  offeredTeamCounts
}

/* Whether a rule applies in this variant. WITHOUT is 0 if all of them do. */
#define RULE(name) (WITHOUT != name)
