/*
 * The steps of failover t at process n, in the order in which they happen. src/entities/replicated/failover/failover.ts sends
 * them, and src/entities/replicated/shards/shard.ts answers them.
 */

/*
 * A shortcut. No failover reads what the highest epoch writes, and a backup or a delay could only keep it from
 * committing. So the last failover has a replica set of one, and serves in the step in which it decides.
 */
#define IS_LAST(t) (t == FAILOVERS && t != SHARED_EPOCH)

/* This failover is complete before the run begins. */
#define IS_GIVEN(t) (t == 1 && FIRST_REPLICA_SET > 0)

#define MAY_PROMISE(t, n) \
  (RUN_ALLOWS_PROMISE(t, n) && \
   (EPOCH(t) > process[n].promised || (IS_PROMISED(t, n) && !RULE(promiseNeedsHigherEpoch))))

/* The new owner promises first, and asks no process that starts after that. */
#define CAN_BEGIN(t, n) (failover[t].phase == UNUSED && MAY_PROMISE(t, n))
inline begin(t, n) {
  printf("process %d begins failover %d\n", n, t);
  failover[t].phase = ASKING;
  failover[t].owner = n;
  for (i : 0 .. NAMES - 1) { failover[t].generation[i] = process[i].generation }
  promise(t, n)
}

#define CAN_PROMISE(t, n) \
  (failover[t].phase == ASKING && !HAS(failover[t].voted, n) && MAY_PROMISE(t, n) && \
   (REACHES(t, n) || !RULE(ownerPromisesFirst)))
inline promise(t, n) {
  printf("process %d promises failover %d\n", n, t);
  raisePromise(t, n);
  failover[t].voted = failover[t].voted | ONLY(n);
  failover[t].generation[n] = process[n].generation;
  countConfig(failover[t], process[n]);
  countReplica(failover[t], process[n]);
  failover[t].named = (failover[t].config == NONE -> failover[t].named | NAMED_BY(n) : 0);
  process[n].promisedReplicaSets = (process[n].config == NONE -> process[n].promisedReplicaSets | failover[t].replicaSet : 0);
  assessVotes(t)
}

inline raisePromise(t, n) {
  process[n].promised = EPOCH(t);
  process[n].hasWithdrawn = false;
  process[n].serves = (RULE(promiseStopsOwner) -> NONE : process[n].serves)
}

/* Within an epoch, the chosen configuration is the newer one. */
#define HAS_NEWER_CONFIG(a, b) (EPOCH(a.config) > EPOCH(b.config) || (a.config == b.config && a.isChosen))
inline countConfig(found, vote) {
  if
  :: HAS_NEWER_CONFIG(vote, found) && (RULE(newestConfigCounts) || found.config == NONE) ->
    found.config = vote.config;
    found.isChosen = vote.isChosen
  :: else
  fi
}

#define HAS_SAME_EPOCH(a, b) (EPOCH(a.replica.installedBy) == EPOCH(b.replica.installedBy))
#define HAS_NEWER_REPLICA(a, b) \
  (HAS_SAME_EPOCH(a, b) -> a.replica.version > b.replica.version : a.replica.installedBy > b.replica.installedBy)
inline countReplica(found, vote) {
  found.isMerge = found.isMerge || (HAS_REPLICA(found) && HAS_REPLICA(vote) && found.replica.branch != vote.replica.branch);
  if
  :: found.isMerge -> found.replica.rows = found.replica.rows | vote.replica.rows
  :: !found.isMerge && HAS_NEWER_REPLICA(vote, found) && (RULE(newestReplicaCounts) || !HAS_REPLICA(found)) ->
    setReplica(found.replica, vote.replica.installedBy, vote.replica.branch, vote.replica.version, vote.replica.rows)
  :: else
  fi
}

#define ADD_AT_MOST_ONE(set, options) \
  if \
  :: skip \
  :: HAS(options, 0) -> set = set | ONLY(0) \
  :: HAS(options, 1) -> set = set | ONLY(1) \
  :: HAS(options, 2) -> set = set | ONLY(2) \
  :: HAS(options, 3) -> set = set | ONLY(3) \
  :: HAS(options, 4) -> set = set | ONLY(4) \
  fi

/*
 * The backup must have promised, and the witness need not. The code has its replica set from the start, and waits for that
 * backup. Only the votes for a new shard read the replica set before the decision. So the other variants choose it then, which
 * gives the same runs with fewer states.
 */
#if FIRST_REPLICA_SET == 0
#define CHOOSE_REPLICA_SET_AT_BEGIN(t, n) chooseReplicaSet(t, n, ALL_NAMES)
#define CHOOSE_REPLICA_SET_AT_DECISION(t, n) failover[t].owner = n
#else
#define CHOOSE_REPLICA_SET_AT_BEGIN(t, n) skip
#define CHOOSE_REPLICA_SET_AT_DECISION(t, n) chooseReplicaSet(t, n, failover[t].voted)
#endif
inline chooseReplicaSet(t, n, backups) {
  failover[t].owner = n;
  failover[t].replicas = ONLY(n);
  ADD_AT_MOST_ONE(failover[t].replicas, (IS_LAST(t) || MAX_REPLICA_SET == 1 -> 0 : backups & ~ONLY(n)));
  failover[t].replicaSet = failover[t].replicas;
  ADD_AT_MOST_ONE(failover[t].replicaSet, (HAS_BACKUP(t) && MAX_REPLICA_SET == 3 -> ALL_NAMES & ~failover[t].replicas : 0))
}

#define MAY_OWN(t, n) \
  (REACHES(t, n) && (RULE(ownerPromisesFirst) -> failover[t].owner == n : HAS(failover[t].replicas, n)))
#define IS_LOSS(t) (failover[t].finding == MAY_HAVE_LOST)
#define KEEPS_FORMER_REPLICA_SETS(t) (RULE(formerReplicaSetsCount) && (!IS_LOSS(t) || RULE(lossKeepsFormerReplicaSets)))

/* Only in a merge does the owner install first, because the backup then replicas its result. */
#define INSTALLS_LAST(t) (HAS_BACKUP(t) && !failover[t].isMerge && RULE(ownerInstallsLast))

/* With a quorum, only voters must accept. `reliesOn` also includes each process with a replica, which only removes runs. */
inline selectAcceptors(t) {
  failover[t].mustAccept = (failover[t].finding == HAS_QUORUM -> failover[t].replicaSet : ALL_NAMES);
  for (i : 1 .. FAILOVERS) {
    failover[t].mustAccept = failover[t].mustAccept | (HAS(REPLICA_SETS_OF(failover[t]), i) -> failover[i].replicaSet : 0)
  }
  failover[t].mustAccept = failover[t].mustAccept & failover[t].voted
}

#define CAN_DECIDE(t, n) \
  (failover[t].phase == ASKING && MAY_OWN(t, n) && IS_SUBSET(failover[t].replicas, failover[t].voted) && \
   failover[t].finding != MUST_WAIT)
inline decide(t, n) {
  printf("process %d decides failover %d from configuration %d: replicas {%d}, replica set {%d}, rows {%d}\n",
    n, t, failover[t].config, failover[t].replicas, failover[t].replicaSet, failover[t].replica.rows);
  if
  :: failover[t].finding == IS_NEW_SHARD || (IS_LOSS(t) && RULE(lossIsReported)) ->
    excuseLostCommands();
    forgetEndedOwners(t)
  :: else
  fi;
  CHECK_EARLY(failoverFindsLastServed, t <= lastServed || failover[t].config >= lastServed);
  failover[t].phase = DECIDED;
  selectAcceptors(t);
  failover[t].former = (KEEPS_FORMER_REPLICA_SETS(t) -> REPLICA_SETS_OF(failover[t]) : 0);
  process[n].hasOffered = process[n].hasOffered || (LEAVES > 0 && INSTALLS_LAST(t));
  if
  :: !HAS_REPLICA(failover[t]) || failover[t].isMerge || IS_LOSS(t) -> failover[t].replica.branch = t
  :: else
  fi;
  /* No later step reads these fields. Clearing them lets equal states meet. */
  failover[t].config = NONE;
  failover[t].named = 0;
  failover[t].isChosen = false;
  failover[t].finding = MUST_WAIT;
  if
  :: IS_LAST(t) -> finishAtOnce(t, n)
  :: else
  fi
}

hidden byte canAllAccept;
inline finishAtOnce(t, n) {
  canAllAccept = true;
  for (i : 0 .. NAMES - 1) {
    canAllAccept = canAllAccept && ((REACHES(t, i) && !process[i].hasWithdrawn) || !HAS(failover[t].mustAccept, i))
  }
  if
  :: canAllAccept -> install(t, n); serve(t, n)
  :: else
  fi
}

inline adoptConfig(t, n, chosen) {
  process[n].config = t;
  process[n].hasOffered = false;
  process[n].promisedReplicaSets = 0;
  process[n].isChosen = chosen || failover[t].former == 0;
  if
  :: !HAS(failover[t].replicas, n) || !REACHES(t, n) -> dropReplica(n)
  :: else
  fi
}

#define AWAITS(t, n) \
  (failover[t].phase >= DECIDED && !IS_LAST(t) && HAS(failover[t].voted & ~failover[t].accepted, n) && REACHES(t, n))
#define HAS_INSTALLED(t) IS_SUBSET(failover[t].replicas, failover[t].accepted)

/* A replica accepts the configuration by installing it. It reads no pages if it has the newest replica already. */
#define IS_TURN_OF(t, n) \
  (failover[t].owner != n || !INSTALLS_LAST(t) || IS_SUBSET(failover[t].replicas, failover[t].accepted | ONLY(n)))
#define CAN_INSTALL(t, n) \
  (AWAITS(t, n) && HAS(failover[t].replicas, n) && IS_TURN_OF(t, n) && (IS_PROMISED(t, n) || !RULE(installChecksEpoch)))
#define HAS_NEWEST_REPLICA(t, n) \
  (!failover[t].isMerge && HAS_SAME_EPOCH(process[n], failover[t]) && \
   process[n].replica.version == failover[t].replica.version)
inline install(t, n) {
  printf("process %d installs failover %d\n", n, t);
  process[n].replica.rows = (HAS_NEWEST_REPLICA(t, n) -> process[n].replica.rows : failover[t].replica.rows);
  CHECK_EARLY(equalHeadsHaveEqualRows, process[n].replica.rows == failover[t].replica.rows);
  setReplica(process[n].replica, t, failover[t].replica.branch, 0, process[n].replica.rows);
  adoptConfig(t, n, false);
  failover[t].accepted = failover[t].accepted | ONLY(n)
}

/* Each other process whose vote was counted accepts after both installs, because it drops its replica. */
#define CAN_ACCEPT(t, n) \
  (AWAITS(t, n) && !HAS(failover[t].replicas, n) && (IS_PROMISED(t, n) || !RULE(acceptChecksEpoch)) && \
   (HAS_INSTALLED(t) || !RULE(acceptFollowsInstall)))
inline acceptConfig(t, n) {
  printf("process %d accepts failover %d\n", n, t);
  adoptConfig(t, n, false);
  failover[t].accepted = failover[t].accepted | ONLY(n)
}

#define CAN_SERVE(t, n) \
  (failover[t].phase == DECIDED && failover[t].owner == n && REACHES(t, n) && IS_PROMISED(t, n) && HAS_INSTALLED(t) && \
   (IS_SUBSET(failover[t].mustAccept, failover[t].accepted) || !RULE(serveFollowsAccept)))
inline serve(t, n) {
  printf("process %d serves failover %d with rows {%d}\n", n, t, process[n].replica.rows);
  process[n].serves = t;
  process[n].isChosen = true;
  failover[t].phase = SERVED;
  failover[t].mustAccept = 0;
  setReplica(failover[t].replica, NONE, failover[t].replica.branch, 0, process[n].replica.rows);
  lastServed = (t > lastServed -> t : lastServed);
  checkProperties()
}

#define IS_CHOSEN(t) \
  (failover[t].phase == SERVED || (failover[t].phase == DECIDED && HAS_INSTALLED(t) && !RULE(learnFollowsServe)))
#define HAS_LEARNED(t, n) (process[n].config == t && process[n].isChosen)
#define HAS_OTHER_BRANCH(t, n) (HAS_REPLICA(process[n]) && process[n].replica.branch != failover[t].replica.branch)

/*
 * The chosen configuration, from the owner or as the answer to a catch-up request. Any process may learn it, even one that
 * the failover has never asked.
 */
#define CAN_LEARN(t, n) \
  (IS_CHOSEN(t) && !IS_LAST(t) && !IS_GIVEN(t) && !HAS_LEARNED(t, n) && \
   (process[n].promised < EPOCH(t) || IS_PROMISED(t, n) || !RULE(learnChecksEpoch)) && \
   (!HAS_OTHER_BRANCH(t, n) || !RULE(learnChecksBranch)))
hidden byte rowsBefore;
inline learn(t, n) {
  printf("process %d learns failover %d\n", n, t);
  if
  :: process[n].promised < EPOCH(t) -> raisePromise(t, n)
  :: else
  fi;
  rowsBefore = process[n].replica.rows;
  adoptConfig(t, n, true);
  checkDroppedRows(t, rowsBefore)
}
