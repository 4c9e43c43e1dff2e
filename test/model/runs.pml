/* Which runs a variant explores. Fewer runs leave room for more processes and failovers. */

#define EVERY_ORDER 0

/*
 * A process handles epochs in rising order, and each step stays within one epoch. So a run can be sorted by epoch, and
 * each process still sees the same steps. This misses runs in which a restarted process gets an epoch that its
 * predecessor had passed. It also says nothing about reads, because sorting changes the order in real time.
 */
#define SORTED_BY_EPOCH 1

/*
 * Failover 4 has a clock that is ahead, so it begins early. Meanwhile process 1 and then process 0 restart, and each
 * restart is followed by a failover among these two. Failover 5 comes last.
 */
#define CLOCK_AHEAD 2

#if RUNS == EVERY_ORDER

#define RUN_ALLOWS_PROMISE(t, n) true
#define RUN_ALLOWS_RESTART(n) true

#elif RUNS == CLOCK_AHEAD

#define RUN_ALLOWS_PROMISE(t, n) (t == 4 || (t == 5 && failover[3].phase == SERVED) || (n < 2 && restarts == t - 1))
#define RUN_ALLOWS_RESTART(n) (n == 1 - restarts)

#elif RUNS == SORTED_BY_EPOCH

byte current = 1;
hidden byte knownReplicaSets;

#define RUN_ALLOWS_PROMISE(t, n) true
#define RUN_ALLOWS_RESTART(n) (failover[current].phase == UNUSED)

/* It also clears all that no later step reads, so that equal states meet. */
#define CAN_END_EPOCH (current < FAILOVERS && failover[current].phase >= DECIDED)
inline endEpoch() {
  knownReplicaSets = 0;
  for (i : 0 .. NAMES - 1) {
    knownReplicaSets = knownReplicaSets | REPLICA_SETS_OF(process[i]);
    process[i].promised = 0;
    process[i].hasWithdrawn = false;
    process[i].serves = NONE
  }
  for (i : 1 .. current) { clearFailover(i) }
  for (i : 0 .. COMMANDS - 1) {
    if
    :: command[i].status == APPLIED -> command[i].status = LOST; command[i].rows = 0
    :: else
    fi;
    command[i].appliedBy = NONE;
    command[i].version = 0
  }
  current++
}

inline clearFailover(t) {
  failover[t].phase = UNUSED;
  failover[t].owner = 0;
  failover[t].replicas = 0;
  failover[t].voted = 0;
  failover[t].accepted = 0;
  failover[t].isMerge = false;
  setReplica(failover[t].replica, NONE, NONE, 0, 0);
  failover[t].replicaSet = (HAS(knownReplicaSets, t) -> failover[t].replicaSet : 0);
  failover[t].former = (HAS(knownReplicaSets, t) -> failover[t].former & knownReplicaSets : 0);
  for (j : 0 .. NAMES - 1) {
    failover[t].generation[j] = (HAS(failover[t].replicaSet, j) -> failover[t].generation[j] : 0)
  }
}

#endif
