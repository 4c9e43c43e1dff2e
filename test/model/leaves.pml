/* A process that leaves in good order: `hasHandedOver` of src/entities/replicated/shards/shard-host.ts. */

#define IS_IN_REPLICA_SET(u, n) \
  (u <= FAILOVERS && HAS(REPLICA_SETS_OF(process[n]), u) && HAS(failover[u].replicaSet, n) && REACHES(u, n))
#define IS_VOTER(n) \
  (IS_IN_REPLICA_SET(1, n) || IS_IN_REPLICA_SET(2, n) || IS_IN_REPLICA_SET(3, n) || IS_IN_REPLICA_SET(4, n) || IS_IN_REPLICA_SET(5, n) || \
   (process[n].hasOffered && RULE(offeredReplicaSetCounts)))

#define CAN_LEAVE(n) (leaves < LEAVES && ((!IS_VOTER(n) && !HAS_REPLICA(process[n])) || !RULE(voterStays)))
inline leave(n) {
  printf("process %d leaves\n", n);
  leaves++;
  haveLeft = haveLeft | ONLY(n);
  endProcess(n)
}

/*
 * Process n keeps the replica of process m as a spare: `keepSpare` of src/entities/replicated/shards/shard.ts. The code
 * does this only while m leaves and failovers are blocked or late. The model allows it at any time.
 */
#define IS_NEWER_IN_BRANCH(a, b) (a.replica.branch == b.replica.branch && HAS_NEWER_REPLICA(a, b))
#define CAN_KEEP_SPARE(m, n) \
  (spares < SPARES && m != n && HAS_REPLICA(process[m]) && \
   (!HAS_REPLICA(process[n]) || IS_NEWER_IN_BRANCH(process[m], process[n]) || !RULE(spareIsNewer)))
inline keepSpare(m, n) {
  printf("process %d keeps the replica of process %d as a spare\n", n, m);
  spares++;
  setReplica(process[n].replica, process[m].replica.installedBy, process[m].replica.branch, process[m].replica.version,
    process[m].replica.rows);
  if
  :: EPOCH(process[m].config) > EPOCH(process[n].config) ->
    process[n].config = process[m].config;
    process[n].isChosen = process[m].isChosen
  :: else
  fi;
  if
  :: RULE(spareWithdrawsVote) ->
    process[n].promised = (EPOCH(process[m].config) > process[n].promised -> EPOCH(process[m].config) : process[n].promised);
    process[n].hasWithdrawn = true;
    process[n].serves = NONE
  :: else
  fi
}
