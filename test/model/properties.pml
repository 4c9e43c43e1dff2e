/* What must hold in each run. A failed assertion shows the name of its property. */

#define CHECK(property, condition) property = (condition); assert(property)

/* A user would notice if one of these failed. */
hidden byte commandsAreKept, commandsHaveOneOrder, readsAreFresh, leaversAreNotNeeded;

/*
 * These fail some steps before a user would notice, and so reach beyond the bounds. A variant without a rule does not
 * check them, because it must show real harm.
 */
hidden byte equalHeadsHaveEqualRows, takeoverFindsLastServed;
#define CHECK_EARLY(property, condition) CHECK(property, WITHOUT != 0 || (condition))

#define IS_CONFIRMED(c) (command[c].status == CONFIRMED)

/* Whether process n is the backup of takeover t, and still follows it. */
#define FOLLOWS(t, n) \
  (IS_BACKUP(t, n) && REACHES(t, n) && HAS_COPY(process[n]) && (IS_PROMISED(t, n) || !RULE(backupChecksEpoch)))

#define SERVED_AFTER(t, c) \
  (takeover[t].phase == SERVED && EPOCH(t) > EPOCH(command[c].appliedBy) && !takeover[t].isForgotten)

hidden byte confirmed, stale, rowsInCopies;

/* Only a new owner or a confirmation can break these properties. */
inline checkProperties() {
  CHECK(commandsHaveOneOrder, !IS_CONFIRMED(0) || !IS_CONFIRMED(1) || HAS(command[1].rows, 0));
  for (confirmed : 0 .. COMMANDS - 1) {
    if
    :: IS_CONFIRMED(confirmed) -> checkLaterOwners(confirmed); checkReads(confirmed)
    :: else
    fi
  }
  skip
}

/* Each later owner begins with the command, and with all that its reply has shown. */
inline checkLaterOwners(c) {
  for (i : 1 .. TAKEOVERS) {
    CHECK(commandsAreKept, !SERVED_AFTER(i, c) || IS_SUBSET(command[c].rows, takeover[i].copy.rows))
  }
}

/* An owner that lacks the command cannot confirm a read, because its backup refuses. */
inline checkReads(c) {
  for (i : 0 .. NAMES - 1) {
    stale = (HAS(process[i].copy.rows, c) -> NONE : process[i].serves);
    for (j : 0 .. NAMES - 1) {
      CHECK(readsAreFresh, stale == NONE || (RULE(readWaitsForBackup) && HAS_BACKUP(stale) && !FOLLOWS(stale, j)))
    }
  }
}

/* Unless a process has crashed, the processes that have not left are enough for a takeover. */
inline checkLeavers(t) {
  CHECK(leaversAreNotNeeded, restarts > 0 || !HAS_HEARD_ALL(t) || takeover[t].finding != MUST_WAIT)
}

inline collectRowsInCopies() {
  rowsInCopies = 0;
  for (i : 0 .. NAMES - 1) { rowsInCopies = rowsInCopies | process[i].copy.rows }
}

/* The only loss that is allowed: no copy of the command is left, and a takeover reports that or finds a new shard. */
inline excuseLostCommands() {
  collectRowsInCopies();
  for (i : 0 .. COMMANDS - 1) {
    if
    :: IS_CONFIRMED(i) && !IS_SUBSET(command[i].rows, rowsInCopies) -> command[i].status = LOST
    :: else
    fi
  }
  lastServed = NONE
}

/* After such a loss, takeover t may have a lower epoch than an owner that has ended. That owner is not a later one. */
inline forgetEndedOwners(t) {
  for (i : t + 1 .. TAKEOVERS) {
    takeover[i].isForgotten = takeover[i].phase == SERVED && !REACHES(i, takeover[i].owner)
  }
  skip
}

/* Takeover t has made a process drop these rows. That must not be the last copy of a command that t has never had. */
inline checkDroppedRows(t, dropped) {
  collectRowsInCopies();
  for (i : 0 .. COMMANDS - 1) {
    CHECK(commandsAreKept, !IS_CONFIRMED(i) || !HAS(dropped, i) || HAS(rowsInCopies | takeover[t].copy.rows, i))
  }
  skip
}
