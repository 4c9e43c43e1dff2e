/* The state of the model. Fields have as few bits as they need, because Spin stores millions of states. */

/* Sets of names, of takeovers and of commands are bit masks. */
#define ONLY(member) (1 << (member))
#define FIRST(count) (ONLY(count) - 1)
#define HAS(set, member) (((set) >> (member)) & 1)
#define IS_SUBSET(a, b) (((a) & ~(b)) == 0)
#define ALL_NAMES FIRST(NAMES)

/* Names count from 0 in the order in which their first processes have joined. */

/* Takeovers count from 1 in the order of their epochs, which need not be their order in time. */
#define NONE 0
#define EPOCH(t) ((t) - (SHARED_EPOCH > 0 && (t) >= SHARED_EPOCH))

typedef Copy {
  unsigned installedBy : 3;  /* A takeover, or NONE if there is no copy. */
  unsigned branch : 3;       /* The takeover that began the branch. */
  unsigned version : 2;
  unsigned rows : 2          /* Each command writes a row of its own, so this is a set of commands. */
}

/* What the current process of a name knows of the shard: the class Shard. */
typedef Process {
  unsigned generation : 2;
  unsigned promised : 3;     /* An epoch. */
  unsigned config : 3;       /* The takeover whose configuration it has. */
  unsigned isReleased : 1;   /* That configuration no longer has the former teams. */
  unsigned hasOffered : 1;   /* It has offered a team to a backup: `offeredTeam`. */
  unsigned promisedTeams : 5; /* The names in the teams that it has promised, while it has no configuration. */
  unsigned serves : 3;       /* The takeover that has made it the owner. */
  Copy copy
}

/* The phases of a takeover. */
#define UNUSED 0
#define ASKING 1
#define DECIDED 2
#define SERVED 3

/* What the votes allow a takeover to do. */
#define MUST_WAIT 0
#define HAS_QUORUM 1
#define IS_NEW_SHARD 2
#define MAY_HAVE_LOST 3

typedef Takeover {
  unsigned phase : 2;
  unsigned owner : 3;        /* A name. */
  unsigned holders : 5;      /* The owner and the backup. */
  unsigned team : 5;         /* The holders and the witness. */
  unsigned former : 6;       /* The takeovers whose teams still count. */
  unsigned voted : 5;
  unsigned named : 5;        /* The members that may know more, by the votes without a configuration. */
  unsigned accepted : 5;
  unsigned finding : 2;
  unsigned config : 3;       /* The newest configuration among the votes. */
  unsigned isReleased : 1;
  unsigned isMerge : 1;      /* The votes have copies of several branches. */
  unsigned isForgotten : 1;  /* Only the properties read it. */
  Copy copy;                 /* The newest copy among the votes, with which the new owner begins. */
  byte generation[NAMES]     /* For each name, the process that it may ask. */
}

/* The states of a command. */
#define APPLIED 1
#define CONFIRMED 2
#define LOST 3

typedef Command {
  unsigned status : 2;
  unsigned appliedBy : 3;    /* A takeover. */
  unsigned version : 2;
  unsigned rows : 2          /* The state that its reply shows. */
}

Process process[NAMES];
Takeover takeover[TAKEOVERS + 1];
Command command[2];          /* In the order in which owners apply them. */
byte restarts, leaves;
byte haveLeft;               /* A set of names. They do not start again. */
byte lastServed;             /* Only the properties read it. */

/* Hidden variables are no part of a state. They have a meaning only within one step. */
hidden byte i, j;

#define HAS_COPY(holder) (holder.copy.installedBy != NONE)
#define IS_BACKUP(t, n) (HAS(takeover[t].holders, n) && takeover[t].owner != (n))
#define HAS_BACKUP(t) (takeover[t].holders != ONLY(takeover[t].owner))

/* The takeovers whose teams are in the configuration that a process has, or that a takeover has found. */
#define TEAMS_OF(it) (it.config == NONE -> 0 : ONLY(it.config) | (it.isReleased -> 0 : takeover[it.config].former))

/* A request is for one process, and not for a later one with the same name: src/entities/cluster/rpc-batcher.ts. */
#define REACHES(t, n) (takeover[t].generation[n] == process[n].generation)
#define IS_PROMISED(t, n) (process[n].promised == EPOCH(t))

/* The model assumes that a takeover that waits for all members knows all of them. */
#define HAS_HEARD_ALL(t) ((takeover[t].voted | haveLeft) == ALL_NAMES)

inline setCopy(target, newInstalledBy, newBranch, newVersion, newRows) {
  target.installedBy = newInstalledBy;
  target.branch = newBranch;
  target.version = newVersion;
  target.rows = newRows
}

inline dropCopy(n) {
  setCopy(process[n].copy, NONE, NONE, 0, 0)
}

/* No request reaches an ended process, and the next one under its name knows nothing. */
inline endProcess(n) {
  process[n].generation = process[n].generation + RULE(restartIsNewProcess);
  process[n].promised = 0;
  process[n].config = NONE;
  process[n].isReleased = false;
  process[n].hasOffered = false;
  process[n].promisedTeams = 0;
  process[n].serves = NONE;
  dropCopy(n)
}
