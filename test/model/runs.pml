/* Which runs a variant explores. Fewer runs leave room for more processes and takeovers. */

#define EVERY_ORDER 0

/*
 * A process handles epochs in rising order, and each step stays within one epoch. So a run can be sorted by epoch, and
 * each process still sees the same steps. This misses runs in which a restarted process gets an epoch that its
 * predecessor had passed. It also says nothing about reads, because sorting changes the order in real time.
 */
#define SORTED_BY_EPOCH 1

/*
 * Takeover 4 has a clock that is ahead, so it begins early. Meanwhile process 1 and then process 0 restart, and each
 * restart is followed by a takeover among these two. Takeover 5 comes last.
 */
#define CLOCK_AHEAD 2

#if RUNS == EVERY_ORDER

#define RUN_ALLOWS_PROMISE(t, n) true
#define RUN_ALLOWS_RESTART(n) true

#elif RUNS == CLOCK_AHEAD

#define RUN_ALLOWS_PROMISE(t, n) (t == 4 || (t == 5 && takeover[3].phase == SERVED) || (n < 2 && restarts == t - 1))
#define RUN_ALLOWS_RESTART(n) (n == 1 - restarts)

#elif RUNS == SORTED_BY_EPOCH

byte current = 1;
hidden byte knownTeams;

#define RUN_ALLOWS_PROMISE(t, n) true
#define RUN_ALLOWS_RESTART(n) (takeover[current].phase == UNUSED)

/* It also clears all that no later step reads, so that equal states meet. */
#define CAN_END_EPOCH (current < TAKEOVERS && takeover[current].phase >= DECIDED)
inline endEpoch() {
  knownTeams = 0;
  for (i : 0 .. NAMES - 1) {
    knownTeams = knownTeams | TEAMS_OF(process[i]);
    process[i].promised = 0;
    process[i].serves = NONE
  }
  for (i : 1 .. current) { clearTakeover(i) }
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

inline clearTakeover(t) {
  takeover[t].phase = UNUSED;
  takeover[t].owner = 0;
  takeover[t].holders = 0;
  takeover[t].voted = 0;
  takeover[t].accepted = 0;
  takeover[t].isMerge = false;
  setCopy(takeover[t].copy, NONE, NONE, 0, 0);
  takeover[t].team = (HAS(knownTeams, t) -> takeover[t].team : 0);
  takeover[t].former = (HAS(knownTeams, t) -> takeover[t].former & knownTeams : 0);
  for (j : 0 .. NAMES - 1) {
    takeover[t].generation[j] = (HAS(takeover[t].team, j) -> takeover[t].generation[j] : 0)
  }
}

#endif
