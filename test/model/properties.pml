/* What must hold in each run. A failed assertion shows the name of its property. */

#define CHECK(property, condition) property = (condition); assert(property)

/* A user would notice if one of these failed. */
hidden byte commandsAreKept, commandsHaveOneOrder, readsAreFresh, leaversAreNotNeeded;

/*
 * These fail some steps before a user would notice, and so reach beyond the bounds. A variant without a rule does not
 * check them, because it must show real harm.
 */
hidden byte equalHeadsHaveEqualRows, failoverFindsLastServed;
#define CHECK_EARLY(property, condition) CHECK(property, WITHOUT != 0 || (condition))

#define IS_COMMITTED(c) (command[c].status == COMMITTED)

/* Whether process n is the backup of failover t, and still follows it. */
#define FOLLOWS(t, n) \
  (IS_BACKUP(t, n) && REACHES(t, n) && HAS_REPLICA(process[n]) && (IS_PROMISED(t, n) || !RULE(backupChecksEpoch)))

#define SERVED_AFTER(t, c) \
  (failover[t].phase == SERVED && EPOCH(t) > EPOCH(command[c].appliedBy) && !failover[t].isForgotten)

hidden byte committed, stale, rowsInReplicas;

/* Only a new owner or a commit can break these properties. */
inline checkProperties() {
  CHECK(commandsHaveOneOrder, !IS_COMMITTED(0) || !IS_COMMITTED(1) || HAS(command[1].rows, 0));
  for (committed : 0 .. COMMANDS - 1) {
    if
    :: IS_COMMITTED(committed) -> checkLaterOwners(committed); checkReads(committed)
    :: else
    fi
  }
  skip
}

/* Each later owner begins with the command, and with all that its reply has shown. */
inline checkLaterOwners(c) {
  for (i : 1 .. FAILOVERS) {
    CHECK(commandsAreKept, !SERVED_AFTER(i, c) || IS_SUBSET(command[c].rows, failover[i].replica.rows))
  }
}

/* An owner that lacks the command cannot answer a read, because its backup refuses. */
inline checkReads(c) {
  for (i : 0 .. NAMES - 1) {
    stale = (HAS(process[i].replica.rows, c) -> NONE : process[i].serves);
    for (j : 0 .. NAMES - 1) {
      CHECK(readsAreFresh, stale == NONE || (RULE(readWaitsForBackup) && HAS_BACKUP(stale) && !FOLLOWS(stale, j)))
    }
  }
}

/* Unless a process has crashed, the processes that have not left are enough for a failover. */
inline checkLeavers(t) {
  CHECK(leaversAreNotNeeded, restarts > 0 || !HAS_HEARD_ALL(t) || failover[t].finding != MUST_WAIT)
}

inline collectRowsInReplicas() {
  rowsInReplicas = 0;
  for (i : 0 .. NAMES - 1) { rowsInReplicas = rowsInReplicas | process[i].replica.rows }
}

/* The only loss that is allowed: no replica of the command is left, and a failover reports that or finds a new shard. */
inline excuseLostCommands() {
  collectRowsInReplicas();
  for (i : 0 .. COMMANDS - 1) {
    if
    :: IS_COMMITTED(i) && !IS_SUBSET(command[i].rows, rowsInReplicas) -> command[i].status = LOST
    :: else
    fi
  }
  lastServed = NONE
}

/* After such a loss, failover t may have a lower epoch than an owner that has ended. That owner is not a later one. */
inline forgetEndedOwners(t) {
  for (i : t + 1 .. FAILOVERS) {
    failover[i].isForgotten = failover[i].phase == SERVED && !REACHES(i, failover[i].owner)
  }
  skip
}

/* Failover t has made a process drop these rows. That must not be the last replica of a command that t has never had. */
inline checkDroppedRows(t, dropped) {
  collectRowsInReplicas();
  for (i : 0 .. COMMANDS - 1) {
    CHECK(commandsAreKept, !IS_COMMITTED(i) || !HAS(dropped, i) || HAS(rowsInReplicas | failover[t].replica.rows, i))
  }
  skip
}
