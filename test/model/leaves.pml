/* A process that leaves in good order: `hasHandedOver` of src/entities/replicated/shards/shard-host.ts. */

#define IS_IN_REPLICA_SET(u, n) \
  (u <= FAILOVERS && HAS(REPLICA_SETS_OF(process[n]), u) && HAS(failover[u].replicaSet, n) && REACHES(u, n))
#define IS_VOTER(n) \
  (IS_IN_REPLICA_SET(1, n) || IS_IN_REPLICA_SET(2, n) || IS_IN_REPLICA_SET(3, n) || IS_IN_REPLICA_SET(4, n) || IS_IN_REPLICA_SET(5, n) || \
   (process[n].hasOffered && RULE(offeredReplicaSetCounts)))

#define CAN_LEAVE(n) (leaves < LEAVES && (!IS_VOTER(n) || !RULE(voterStays)))
inline leave(n) {
  printf("process %d leaves\n", n);
  leaves++;
  haveLeft = haveLeft | ONLY(n);
  endProcess(n)
}
