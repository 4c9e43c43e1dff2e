/* Whether the votes that a failover has counted are enough: src/entities/replicated/failover/prepare-phase.ts. */

hidden byte formedBy, replicaSetSize, present, restarted, unheard;

/*
 * A vote of an earlier process proves nothing, because the voter may have started since. `#hasRestarted` knows that a
 * process is the later one if the voter was found before that process was asked.
 */
#define PROVES_RESTART(voting, voter) (voting > voter || (voting < voter && !RULE(restartIsLaterProcess)))

/* Counts the members of the replica set that failover u has formed, by what failover t has heard under their names. */
inline countReplicaSet(t, u) {
  present = 0;
  restarted = 0;
  unheard = 0;
  for (i : 0 .. NAMES - 1) {
    if
    :: HAS(failover[u].replicaSet, i) ->
      if
      :: HAS(failover[t].voted, i) && failover[t].generation[i] == failover[u].generation[i] ->
        present++
      :: HAS(failover[t].voted, i) && PROVES_RESTART(failover[t].generation[i], failover[u].generation[i]) ->
        restarted++
      :: else ->
        unheard++
      fi
    :: else
    fi
  }
  replicaSetSize = present + restarted + unheard
}

/* Half of a replica set is enough if the other half has restarted, and so cannot vote elsewhere. */
#define HALF_IS_ENOUGH (2 * present == replicaSetSize && (unheard == 0 || !RULE(halfNeedsRestart)))
#define REPLICA_SET_HAS_QUORUM (2 * present > replicaSetSize || HALF_IS_ENOUGH || !RULE(failoverNeedsQuorum))

/* The members that a vote without a configuration names: `mayKnow` of src/entities/cluster/placement.ts. */
#define OLDER_THAN(n) (process[n].generation == 0 -> FIRST(n) : ALL_NAMES)
#define NAMED_BY(n) \
  ((RULE(votesNameOlderMembers) -> OLDER_THAN(n) : 0) | (RULE(votesNamePromisedReplicaSets) -> process[n].promisedReplicaSets : 0))
#define HAS_HEARD_NAMED(t) IS_SUBSET(failover[t].named, failover[t].voted | haveLeft)

inline assessVotes(t) {
  if
  :: failover[t].config == NONE ->
    failover[t].finding = (HAS_HEARD_NAMED(t) || !RULE(newShardWaitsForNamed) -> IS_NEW_SHARD : MUST_WAIT)
  :: else ->
    failover[t].finding = HAS_QUORUM;
    for (formedBy : 1 .. FAILOVERS) {
      if
      :: HAS(REPLICA_SETS_OF(failover[t]), formedBy) && failover[t].finding != MUST_WAIT -> assessReplicaSet(t, formedBy)
      :: else
      fi
    }
  fi;
  checkLeavers(t)
}

/* A failover waits for no restarted voter. But any other member may still have a replica. */
inline assessReplicaSet(t, u) {
  countReplicaSet(t, u);
  if
  :: REPLICA_SET_HAS_QUORUM
  :: else ->
    failover[t].finding = (unheard == 0 && (HAS_HEARD_ALL(t) || !RULE(lossWaitsForAll)) -> MAY_HAVE_LOST : MUST_WAIT)
  fi
}
