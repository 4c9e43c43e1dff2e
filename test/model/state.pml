/* The state of the model. Fields have as few bits as they need, because Spin stores millions of states. */

/* Sets of names, of failovers and of commands are bit masks. */
#define ONLY(member) (1 << (member))
#define FIRST(count) (ONLY(count) - 1)
#define HAS(set, member) (((set) >> (member)) & 1)
#define IS_SUBSET(a, b) (((a) & ~(b)) == 0)
#define ALL_NAMES FIRST(NAMES)

/* Names count from 0 in the order in which their first processes have joined. */

/* Failovers count from 1 in the order of their epochs, which need not be their order in time. */
#define NONE 0
#define EPOCH(t) ((t) - (SHARED_EPOCH > 0 && (t) >= SHARED_EPOCH))

typedef Replica {
  unsigned installedBy : 3;  /* A failover, or NONE if there is no replica. */
  unsigned branch : 3;       /* The failover that began the branch. */
  unsigned version : 2;
  unsigned rows : 2          /* Each command writes a row of its own, so this is a set of commands. */
}

/* What the current process of a name knows of the shard: the class Shard. */
typedef Process {
  unsigned generation : 2;
  unsigned promised : 3;     /* An epoch. */
  unsigned hasWithdrawn : 1; /* It has taken a spare since, so its promise lies just above that epoch. */
  unsigned config : 3;       /* The failover whose configuration it has. */
  unsigned isChosen : 1;   /* That configuration no longer has the former replica sets. */
  unsigned hasOffered : 1;   /* It has offered a replica set to a backup: `offeredReplicaSet`. */
  unsigned promisedReplicaSets : 5; /* The names in the replica sets that it has promised, while it has no configuration. */
  unsigned serves : 3;       /* The failover that has made it the owner. */
  Replica replica
}

/* The phases of a failover. */
#define UNUSED 0
#define ASKING 1
#define DECIDED 2
#define SERVED 3

/* What the votes allow a failover to do. */
#define MUST_WAIT 0
#define HAS_QUORUM 1
#define IS_NEW_SHARD 2
#define MAY_HAVE_LOST 3

typedef Failover {
  unsigned phase : 2;
  unsigned owner : 3;        /* A name. */
  unsigned replicas : 5;      /* The owner and the backup. */
  unsigned replicaSet : 5;         /* The replicas and the witness. */
  unsigned former : 6;       /* The failovers whose replica sets still count. */
  unsigned voted : 5;
  unsigned named : 5;        /* The members that may know more, by the votes without a configuration. */
  unsigned accepted : 5;
  unsigned mustAccept : 5;   /* The promises on which the decision relies. */
  unsigned finding : 2;
  unsigned config : 3;       /* The newest configuration among the votes. */
  unsigned isChosen : 1;
  unsigned isMerge : 1;      /* The votes have replicas of several branches. */
  unsigned isForgotten : 1;  /* Only the properties read it. */
  Replica replica;                 /* The newest replica among the votes, with which the new owner begins. */
  byte generation[NAMES]     /* For each name, the process that it may ask. */
}

/* The states of a command. */
#define APPLIED 1
#define COMMITTED 2
#define LOST 3

typedef Command {
  unsigned status : 2;
  unsigned appliedBy : 3;    /* A failover. */
  unsigned version : 2;
  unsigned rows : 2          /* The state that its reply shows. */
}

Process process[NAMES];
Failover failover[FAILOVERS + 1];
Command command[2];          /* In the order in which owners apply them. */
byte restarts, leaves, spares;
byte haveLeft;               /* A set of names. They do not start again. */
byte lastServed;             /* Only the properties read it. */

/* Hidden variables are no part of a state. They have a meaning only within one step. */
hidden byte i, j;

#define HAS_REPLICA(it) (it.replica.installedBy != NONE)
#define IS_BACKUP(t, n) (HAS(failover[t].replicas, n) && failover[t].owner != (n))
#define HAS_BACKUP(t) (failover[t].replicas != ONLY(failover[t].owner))

/* The failovers whose replica sets are in the configuration that a process has, or that a failover has found. */
#define REPLICA_SETS_OF(it) (it.config == NONE -> 0 : ONLY(it.config) | (it.isChosen -> 0 : failover[it.config].former))

/* A request is for one process, and not for a later one with the same name: src/entities/cluster/rpc-batcher.ts. */
#define REACHES(t, n) (failover[t].generation[n] == process[n].generation)
#define IS_PROMISED(t, n) (process[n].promised == EPOCH(t) && !process[n].hasWithdrawn)

/* The model assumes that a failover that waits for all members knows all of them. */
#define HAS_HEARD_ALL(t) ((failover[t].voted | haveLeft) == ALL_NAMES)

inline setReplica(target, newInstalledBy, newBranch, newVersion, newRows) {
  target.installedBy = newInstalledBy;
  target.branch = newBranch;
  target.version = newVersion;
  target.rows = newRows
}

inline dropReplica(n) {
  setReplica(process[n].replica, NONE, NONE, 0, 0)
}

/* No request reaches an ended process, and the next one under its name knows nothing. */
inline endProcess(n) {
  process[n].generation = process[n].generation + RULE(restartIsNewProcess);
  process[n].promised = 0;
  process[n].hasWithdrawn = false;
  process[n].config = NONE;
  process[n].isChosen = false;
  process[n].hasOffered = false;
  process[n].promisedReplicaSets = 0;
  process[n].serves = NONE;
  dropReplica(n)
}
