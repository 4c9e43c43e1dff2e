/* The rules that keep a shard safe. For each of them, variants.ts has a variant that removes it and must fail. */
mtype = {
  /* commands.pml */
  commandWaitsForBackup,
  readWaitsForBackup,
  backupChecksEpoch,
  backupChecksVersion,

  /* quorum.pml */
  failoverNeedsQuorum,
  halfNeedsRestart,
  restartIsNewProcess,
  restartIsLaterProcess,
  newShardWaitsForNamed,
  votesNameOlderMembers,
  votesNamePromisedReplicaSets,
  lossWaitsForAll,

  /* failover.pml */
  ownerPromisesFirst,
  promiseNeedsHigherEpoch,
  promiseStopsOwner,
  newestConfigCounts,
  newestReplicaCounts,
  formerReplicaSetsCount,
  lossKeepsFormerReplicaSets,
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
  offeredReplicaSetCounts,
  spareIsNewer,
  spareWithdrawsVote
}

/* Whether a rule applies in this variant. WITHOUT is 0 if all of them do. */
#define RULE(name) (WITHOUT != name)
