/* Whether the votes that a takeover has counted are enough: src/entities/replicated/failover/prepare-phase.ts. */

hidden byte formedBy, teamSize, present, restarted, unheard;

/*
 * A vote of an earlier process proves nothing, because the voter may have started since. `#hasRestarted` knows that a
 * process is the later one if the voter was found before that process was asked.
 */
#define PROVES_RESTART(voting, voter) (voting > voter || (voting < voter && !RULE(restartIsLaterProcess)))

/* Counts the members of the team that takeover u has formed, by what takeover t has heard under their names. */
inline countTeam(t, u) {
  present = 0;
  restarted = 0;
  unheard = 0;
  for (i : 0 .. NAMES - 1) {
    if
    :: HAS(takeover[u].team, i) ->
      if
      :: HAS(takeover[t].voted, i) && takeover[t].generation[i] == takeover[u].generation[i] ->
        present++
      :: HAS(takeover[t].voted, i) && PROVES_RESTART(takeover[t].generation[i], takeover[u].generation[i]) ->
        restarted++
      :: else ->
        unheard++
      fi
    :: else
    fi
  }
  teamSize = present + restarted + unheard
}

/* Half of a team is enough if the other half has restarted, and so cannot vote elsewhere. */
#define HALF_IS_ENOUGH (2 * present == teamSize && (unheard == 0 || !RULE(halfNeedsRestart)))
#define TEAM_HAS_QUORUM (2 * present > teamSize || HALF_IS_ENOUGH || !RULE(takeoverNeedsQuorum))

/* The members that a vote without a configuration names: `mayKnow` of src/entities/cluster/placement.ts. */
#define OLDER_THAN(n) (process[n].generation == 0 -> FIRST(n) : ALL_NAMES)
#define NAMED_BY(n) \
  ((RULE(votesNameOlderMembers) -> OLDER_THAN(n) : 0) | (RULE(votesNamePromisedTeams) -> process[n].promisedTeams : 0))
#define HAS_HEARD_NAMED(t) IS_SUBSET(takeover[t].named, takeover[t].voted | haveLeft)

inline assessVotes(t) {
  if
  :: takeover[t].config == NONE ->
    takeover[t].finding = (HAS_HEARD_NAMED(t) || !RULE(newShardWaitsForNamed) -> IS_NEW_SHARD : MUST_WAIT)
  :: else ->
    takeover[t].finding = HAS_QUORUM;
    for (formedBy : 1 .. TAKEOVERS) {
      if
      :: HAS(TEAMS_OF(takeover[t]), formedBy) && takeover[t].finding != MUST_WAIT -> assessTeam(t, formedBy)
      :: else
      fi
    }
  fi;
  checkLeavers(t)
}

/* A takeover waits for no restarted voter. But any other member may still have a copy. */
inline assessTeam(t, u) {
  countTeam(t, u);
  if
  :: TEAM_HAS_QUORUM
  :: else ->
    takeover[t].finding = (unheard == 0 && (HAS_HEARD_ALL(t) || !RULE(lossWaitsForAll)) -> MAY_HAVE_LOST : MUST_WAIT)
  fi
}
