/* A process that leaves in good order: `hasHandedOver` of src/entities/replicated/shards/shard-host.ts. */

#define IS_IN_TEAM(u, n) \
  (u <= TAKEOVERS && HAS(TEAMS_OF(process[n]), u) && HAS(takeover[u].team, n) && REACHES(u, n))
#define IS_VOTER(n) \
  (IS_IN_TEAM(1, n) || IS_IN_TEAM(2, n) || IS_IN_TEAM(3, n) || IS_IN_TEAM(4, n) || IS_IN_TEAM(5, n) || \
   (process[n].hasOffered && RULE(offeredTeamCounts)))

#define CAN_LEAVE(n) (leaves < LEAVES && (!IS_VOTER(n) || !RULE(voterStays)))
inline leave(n) {
  printf("process %d leaves\n", n);
  leaves++;
  haveLeft = haveLeft | ONLY(n);
  endProcess(n)
}
