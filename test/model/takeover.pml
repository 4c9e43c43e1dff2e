/*
 * The steps of takeover t at process n, in the order in which they happen. src/entities/replicated/failover/failover.ts sends
 * them, and src/entities/replicated/shards/shard.ts answers them.
 */

/*
 * A shortcut. No takeover reads what the highest epoch writes, and a backup or a delay could only keep it from
 * confirming. So the last takeover has a team of one, and serves in the step in which it decides.
 */
#define IS_LAST(t) (t == TAKEOVERS && t != SHARED_EPOCH)

/* This takeover is complete before the run begins. */
#define IS_GIVEN(t) (t == 1 && FIRST_TEAM > 0)

#define MAY_PROMISE(t, n) \
  (RUN_ALLOWS_PROMISE(t, n) && \
   (EPOCH(t) > process[n].promised || (IS_PROMISED(t, n) && !RULE(promiseNeedsHigherEpoch))))

/* The new owner promises first, and asks no process that starts after that. */
#define CAN_BEGIN(t, n) (takeover[t].phase == UNUSED && MAY_PROMISE(t, n))
inline begin(t, n) {
  printf("process %d begins takeover %d\n", n, t);
  takeover[t].phase = ASKING;
  takeover[t].owner = n;
  for (i : 0 .. NAMES - 1) { takeover[t].generation[i] = process[i].generation }
  promise(t, n)
}

#define CAN_PROMISE(t, n) \
  (takeover[t].phase == ASKING && !HAS(takeover[t].voted, n) && MAY_PROMISE(t, n) && \
   (REACHES(t, n) || !RULE(ownerPromisesFirst)))
inline promise(t, n) {
  printf("process %d promises takeover %d\n", n, t);
  raisePromise(t, n);
  takeover[t].voted = takeover[t].voted | ONLY(n);
  takeover[t].generation[n] = process[n].generation;
  countConfig(takeover[t], process[n]);
  countCopy(takeover[t], process[n]);
  takeover[t].named = (takeover[t].config == NONE -> takeover[t].named | NAMED_BY(n) : 0);
  process[n].promisedTeams = (process[n].config == NONE -> process[n].promisedTeams | takeover[t].team : 0);
  assessVotes(t)
}

inline raisePromise(t, n) {
  process[n].promised = EPOCH(t);
  process[n].serves = (RULE(promiseStopsOwner) -> NONE : process[n].serves)
}

/* Within an epoch, the released configuration is the newer one. */
#define HAS_NEWER_CONFIG(a, b) (EPOCH(a.config) > EPOCH(b.config) || (a.config == b.config && a.isReleased))
inline countConfig(found, vote) {
  if
  :: HAS_NEWER_CONFIG(vote, found) && (RULE(newestConfigCounts) || found.config == NONE) ->
    found.config = vote.config;
    found.isReleased = vote.isReleased
  :: else
  fi
}

#define HAS_SAME_EPOCH(a, b) (EPOCH(a.copy.installedBy) == EPOCH(b.copy.installedBy))
#define HAS_NEWER_COPY(a, b) \
  (HAS_SAME_EPOCH(a, b) -> a.copy.version > b.copy.version : a.copy.installedBy > b.copy.installedBy)
inline countCopy(found, vote) {
  found.isMerge = found.isMerge || (HAS_COPY(found) && HAS_COPY(vote) && found.copy.branch != vote.copy.branch);
  if
  :: found.isMerge -> found.copy.rows = found.copy.rows | vote.copy.rows
  :: !found.isMerge && HAS_NEWER_COPY(vote, found) && (RULE(newestCopyCounts) || !HAS_COPY(found)) ->
    setCopy(found.copy, vote.copy.installedBy, vote.copy.branch, vote.copy.version, vote.copy.rows)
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
 * The backup must have promised, and the witness need not. The code has its team from the start, and waits for that
 * backup. Only the votes for a new shard read the team before the decision. So the other variants choose it then, which
 * gives the same runs with fewer states.
 */
#if FIRST_TEAM == 0
#define CHOOSE_TEAM_AT_BEGIN(t, n) chooseTeam(t, n, ALL_NAMES)
#define CHOOSE_TEAM_AT_DECISION(t, n) takeover[t].owner = n
#else
#define CHOOSE_TEAM_AT_BEGIN(t, n) skip
#define CHOOSE_TEAM_AT_DECISION(t, n) chooseTeam(t, n, takeover[t].voted)
#endif
inline chooseTeam(t, n, backups) {
  takeover[t].owner = n;
  takeover[t].holders = ONLY(n);
  ADD_AT_MOST_ONE(takeover[t].holders, (IS_LAST(t) || MAX_TEAM == 1 -> 0 : backups & ~ONLY(n)));
  takeover[t].team = takeover[t].holders;
  ADD_AT_MOST_ONE(takeover[t].team, (HAS_BACKUP(t) && MAX_TEAM == 3 -> ALL_NAMES & ~takeover[t].holders : 0))
}

#define MAY_OWN(t, n) \
  (REACHES(t, n) && (RULE(ownerPromisesFirst) -> takeover[t].owner == n : HAS(takeover[t].holders, n)))
#define IS_LOSS(t) (takeover[t].finding == MAY_HAVE_LOST)
#define KEEPS_FORMER_TEAMS(t) (RULE(formerTeamsCount) && (!IS_LOSS(t) || RULE(lossKeepsFormerTeams)))

/* Only in a merge does the owner install first, because the backup then copies its result. */
#define INSTALLS_LAST(t) (HAS_BACKUP(t) && !takeover[t].isMerge && RULE(ownerInstallsLast))

#define CAN_DECIDE(t, n) \
  (takeover[t].phase == ASKING && MAY_OWN(t, n) && IS_SUBSET(takeover[t].holders, takeover[t].voted) && \
   takeover[t].finding != MUST_WAIT)
inline decide(t, n) {
  printf("process %d decides takeover %d from configuration %d: holders {%d}, team {%d}, rows {%d}\n",
    n, t, takeover[t].config, takeover[t].holders, takeover[t].team, takeover[t].copy.rows);
  if
  :: takeover[t].finding == IS_NEW_SHARD || (IS_LOSS(t) && RULE(lossIsReported)) ->
    excuseLostCommands();
    forgetEndedOwners(t)
  :: else
  fi;
  CHECK_EARLY(takeoverFindsLastServed, t <= lastServed || takeover[t].config >= lastServed);
  takeover[t].phase = DECIDED;
  takeover[t].former = (KEEPS_FORMER_TEAMS(t) -> TEAMS_OF(takeover[t]) : 0);
  process[n].hasOffered = process[n].hasOffered || (LEAVES > 0 && INSTALLS_LAST(t));
  if
  :: !HAS_COPY(takeover[t]) || takeover[t].isMerge || IS_LOSS(t) -> takeover[t].copy.branch = t
  :: else
  fi;
  /* No later step reads these fields. Clearing them lets equal states meet. */
  takeover[t].config = NONE;
  takeover[t].named = 0;
  takeover[t].isReleased = false;
  takeover[t].finding = MUST_WAIT;
  if
  :: IS_LAST(t) -> finishAtOnce(t, n)
  :: else
  fi
}

hidden byte canAllAccept;
inline finishAtOnce(t, n) {
  canAllAccept = true;
  for (i : 0 .. NAMES - 1) { canAllAccept = canAllAccept && (REACHES(t, i) || !HAS(takeover[t].voted, i)) }
  if
  :: canAllAccept -> install(t, n); serve(t, n)
  :: else
  fi
}

inline adoptConfig(t, n, released) {
  process[n].config = t;
  process[n].hasOffered = false;
  process[n].promisedTeams = 0;
  process[n].isReleased = released || takeover[t].former == 0;
  if
  :: !HAS(takeover[t].holders, n) || !REACHES(t, n) -> dropCopy(n)
  :: else
  fi
}

#define AWAITS(t, n) \
  (takeover[t].phase >= DECIDED && !IS_LAST(t) && HAS(takeover[t].voted & ~takeover[t].accepted, n) && REACHES(t, n))
#define HAS_INSTALLED(t) IS_SUBSET(takeover[t].holders, takeover[t].accepted)

/* A holder accepts the configuration by installing it. It reads no pages if it has the newest copy already. */
#define IS_TURN_OF(t, n) \
  (takeover[t].owner != n || !INSTALLS_LAST(t) || IS_SUBSET(takeover[t].holders, takeover[t].accepted | ONLY(n)))
#define CAN_INSTALL(t, n) \
  (AWAITS(t, n) && HAS(takeover[t].holders, n) && IS_TURN_OF(t, n) && (IS_PROMISED(t, n) || !RULE(installChecksEpoch)))
#define HAS_NEWEST_COPY(t, n) \
  (!takeover[t].isMerge && HAS_SAME_EPOCH(process[n], takeover[t]) && \
   process[n].copy.version == takeover[t].copy.version)
inline install(t, n) {
  printf("process %d installs takeover %d\n", n, t);
  process[n].copy.rows = (HAS_NEWEST_COPY(t, n) -> process[n].copy.rows : takeover[t].copy.rows);
  CHECK_EARLY(equalHeadsHaveEqualRows, process[n].copy.rows == takeover[t].copy.rows);
  setCopy(process[n].copy, t, takeover[t].copy.branch, 0, process[n].copy.rows);
  adoptConfig(t, n, false);
  takeover[t].accepted = takeover[t].accepted | ONLY(n)
}

/* Each other process whose vote was counted accepts after both installs, because it drops its copy. */
#define CAN_ACCEPT(t, n) \
  (AWAITS(t, n) && !HAS(takeover[t].holders, n) && (IS_PROMISED(t, n) || !RULE(acceptChecksEpoch)) && \
   (HAS_INSTALLED(t) || !RULE(acceptFollowsInstall)))
inline acceptConfig(t, n) {
  printf("process %d accepts takeover %d\n", n, t);
  adoptConfig(t, n, false);
  takeover[t].accepted = takeover[t].accepted | ONLY(n)
}

#define CAN_SERVE(t, n) \
  (takeover[t].phase == DECIDED && takeover[t].owner == n && REACHES(t, n) && IS_PROMISED(t, n) && HAS_INSTALLED(t) && \
   (takeover[t].accepted == takeover[t].voted || !RULE(serveFollowsAccept)))
inline serve(t, n) {
  printf("process %d serves takeover %d with rows {%d}\n", n, t, process[n].copy.rows);
  process[n].serves = t;
  process[n].isReleased = true;
  takeover[t].phase = SERVED;
  setCopy(takeover[t].copy, NONE, takeover[t].copy.branch, 0, process[n].copy.rows);
  lastServed = (t > lastServed -> t : lastServed);
  checkProperties()
}

#define MAY_RELEASE(t) \
  (takeover[t].phase == SERVED || (takeover[t].phase == DECIDED && HAS_INSTALLED(t) && !RULE(learnFollowsServe)))
#define HAS_LEARNED(t, n) (process[n].config == t && process[n].isReleased)
#define HAS_OTHER_BRANCH(t, n) (HAS_COPY(process[n]) && process[n].copy.branch != takeover[t].copy.branch)

/*
 * The release of the former teams, from the owner or as the answer to a nudge. Any process may learn it, even one that
 * the takeover has never asked.
 */
#define CAN_LEARN(t, n) \
  (MAY_RELEASE(t) && !IS_LAST(t) && !IS_GIVEN(t) && !HAS_LEARNED(t, n) && \
   (process[n].promised <= EPOCH(t) || !RULE(learnChecksEpoch)) && \
   (!HAS_OTHER_BRANCH(t, n) || !RULE(learnChecksBranch)))
hidden byte rowsBefore;
inline learn(t, n) {
  printf("process %d learns takeover %d\n", n, t);
  if
  :: process[n].promised < EPOCH(t) -> raisePromise(t, n)
  :: else
  fi;
  rowsBefore = process[n].copy.rows;
  adoptConfig(t, n, true);
  checkDroppedRows(t, rowsBefore)
}
