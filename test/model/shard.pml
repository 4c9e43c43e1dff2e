/*
 * One shard of an entity type, for the model checker Spin. `npm run model` checks it, and
 * docs/internals/how-the-library-is-tested.md says what that proves.
 *
 * Each process may take any step that is possible, at any time or never. That covers delays, lost messages, pauses and
 * crashes. There is no membership: a failover hears from any set of processes, and picks any replica set.
 *
 * A request and its answer are one step. So are all pages of an install, because a replica does not change after a
 * promise. Refusals and owners that resign are left out, because they only remove behaviour. No failover
 * reaches the quorum timeout, and a merge of two branches keeps all rows.
 *
 * Each variant in variants.ts sets these constants:
 *   NAMES, FAILOVERS, COMMANDS, RESTARTS, LEAVES   the bounds: at most 5, 5, 2, 3 and 2
 *   SPARES         how often a process may take a spare replica from one of the first three
 *   FIRST_REPLICA_SET     failover 1 is complete, and its replica set has this size; 0 for a new shard
 *   MAX_REPLICA_SET       the most members that a later replica set may have: 1, 2 or 3
 *   SHARED_EPOCH   this failover has the same epoch as the one before it; 0 for none
 *   RUNS           which runs to explore, see runs.pml
 *   WITHOUT        the rule to remove, see rules.pml
 */
#include "rules.pml"
#include "state.pml"
#include "runs.pml"
#include "properties.pml"
#include "quorum.pml"
#include "failover.pml"
#include "commands.pml"
#include "leaves.pml"

/* A restart keeps the name of a process, and nothing else. */
#define CAN_RESTART(n) (restarts < RESTARTS && RUN_ALLOWS_RESTART(n))
inline restart(n) {
  printf("process %d restarts\n", n);
  restarts++;
  endProcess(n)
}

#define STEPS_OF_FAILOVER(t, n) \
  :: atomic { CAN_BEGIN(t, n) -> CHOOSE_REPLICA_SET_AT_BEGIN(t, n); d_step { begin(t, n) } } \
  :: d_step { CAN_PROMISE(t, n) -> promise(t, n) } \
  :: atomic { CAN_DECIDE(t, n) -> CHOOSE_REPLICA_SET_AT_DECISION(t, n); d_step { decide(t, n) } } \
  :: d_step { CAN_INSTALL(t, n) -> install(t, n) } \
  :: d_step { CAN_ACCEPT(t, n) -> acceptConfig(t, n) } \
  :: d_step { CAN_SERVE(t, n) -> serve(t, n) } \
  :: d_step { CAN_LEARN(t, n) -> learn(t, n) }

/* The processes that run under name n, one after the other. */
proctype Name(byte n) {
  do
  :: d_step { CAN_APPLY(n) -> apply(n) }
  :: d_step { CAN_APPEND(0, n) -> append(0, n) }
  :: d_step { CAN_APPEND(1, n) -> append(1, n) }
  :: d_step { CAN_RESTART(n) -> restart(n) }
  :: d_step { CAN_LEAVE(n) -> leave(n) }; break
#if SPARES > 0
  :: d_step { CAN_KEEP_SPARE(0, n) -> keepSpare(0, n) }
  :: d_step { CAN_KEEP_SPARE(1, n) -> keepSpare(1, n) }
  :: d_step { CAN_KEEP_SPARE(2, n) -> keepSpare(2, n) }
#endif
#if RUNS == SORTED_BY_EPOCH
  STEPS_OF_FAILOVER(current, n)
  :: d_step { n == 0 && CAN_END_EPOCH -> endEpoch() }
#else
#if FIRST_REPLICA_SET == 0
  STEPS_OF_FAILOVER(1, n)
#endif
  STEPS_OF_FAILOVER(2, n)
#if FAILOVERS >= 3
  STEPS_OF_FAILOVER(3, n)
#endif
#if FAILOVERS >= 4
  STEPS_OF_FAILOVER(4, n)
#endif
#if FAILOVERS >= 5
  STEPS_OF_FAILOVER(5, n)
#endif
#endif
  od
}

/* Process 0 is the owner, 1 the backup and 2 the witness. No other process knows the shard. */
inline completeFirstFailover() {
  failover[1].phase = SERVED;
  failover[1].replicaSet = FIRST(FIRST_REPLICA_SET);
  failover[1].replicas = FIRST(FIRST_REPLICA_SET) & FIRST(2);
  for (i : 0 .. FIRST_REPLICA_SET - 1) {
    process[i].promised = 1;
    process[i].config = 1;
    process[i].isChosen = true;
    process[i].replica.installedBy = HAS(failover[1].replicas, i);
    process[i].replica.branch = HAS(failover[1].replicas, i)
  }
  process[0].serves = 1;
  lastServed = 1
}

init {
  byte n;
  atomic {
#if FIRST_REPLICA_SET > 0
    d_step { completeFirstFailover() };
#endif
    for (n : 0 .. NAMES - 1) { run Name(n) }
  }
}
