/**
 * The messages of the replicated backend. Prepare, promise, accept and learn come from Paxos (Lamport, "Paxos Made
 * Simple", 2001). The value that the voters choose is the configuration of a shard, and an epoch is a ballot number.
 *
 * @see docs/internals/how-an-entity-moves.md
 */
import * as t from 'io-ts'
import { Process, ReplicaSet, ShardNumber } from '../cluster/replica-set.js'
import { commandDelayMs, IdsPage, type Rpc, struct, type Topic } from '../cluster/rpcs.js'
import { StateUpdate } from '../runtime/patches.js'
import { Branch, Page, ShardChange } from './shard-data.js'

/** Each failover of a shard begins a higher epoch. A process that has promised an epoch refuses the RPCs of lower ones. */
const inEpoch = { shard: ShardNumber, epoch: t.number }
export type InEpoch = t.TypeOfProps<typeof inEpoch>

// Commands and reads

/** The commands of one caller for one shard. The caller retries a batch until it has the results, and only then sends the next. */
export const runRpc = {
  name: 'run',
  request: struct({ shard: ShardNumber, caller: Process, number: t.number, calls: t.readonlyArray(t.string) }),
  response: struct({ branch: Branch, results: t.string }, { lacksQuorum: t.literal(true) }),
  maxDelayMs: commandDelayMs,
} satisfies Rpc

/** Replicates a change from the owner to the backup. */
export const appendRpc = {
  name: 'append',
  request: struct({ ...inEpoch, version: t.number, change: ShardChange }),
  response: t.undefined,
  maxDelayMs: 0,
} satisfies Rpc

/** A stream that emits as soon as the process serves the shard. */
export const servingTopic = {
  name: 'serving',
  request: struct({ to: Process, shard: ShardNumber }),
  response: t.literal(true),
} satisfies Topic

/** A stream of the committed states of the entity with this id. The first state is never a patch. */
export const watchTopic = {
  name: 'watch',
  request: t.string,
  response: struct({ branch: Branch, update: StateUpdate }),
} satisfies Topic
export type StateNotification = t.TypeOf<typeof watchTopic.response>

/** A stream that emits one page of the ids in a shard, as soon as the process serves it. */
export const idsTopic = {
  name: 'ids',
  request: struct({ shard: ShardNumber, afterId: t.string }),
  response: IdsPage,
} satisfies Topic

// Failovers

/** A failover without a quorum, which began a branch. `fromEpoch` is that of the configuration that it replaced, or 0. */
const Fork = struct({ branch: Branch, fromEpoch: t.number })
export type Fork = t.TypeOf<typeof Fork>

/** The voters of a shard. The next failover needs a quorum of each replica set, as in the joint consensus of Raft. */
const ShardConfig = struct(
  {
    ...inEpoch,
    replicaSet: ReplicaSet,
    /** The replica sets that are being replaced. They count until the configuration is chosen. */
    formerReplicaSets: t.readonlyArray(ReplicaSet),
  },
  {
    /** The latest forks in the history of this configuration, the oldest first. */
    forks: t.readonlyArray(Fork),
    /** The members that those forks have bypassed, and that have not answered since. They may serve another branch. */
    bypassed: t.readonlyArray(t.string),
  },
)
export type ShardConfig = t.TypeOf<typeof ShardConfig>

export const replicaSetsOf = (config: ShardConfig): readonly ReplicaSet[] => [
  config.replicaSet,
  ...config.formerReplicaSets,
]

/** The position of a process's replica in the history of the shard. `version` counts the changes within the epoch. */
const Head = struct({ process: Process, branch: Branch, epoch: t.number, version: t.number, isEmpty: t.boolean })
export type Head = t.TypeOf<typeof Head>

/** A replica from which a new one is built. The source with the higher rank wins a conflict. */
const Source = t.intersection([Head, struct({ rank: t.number })])
export type Source = t.TypeOf<typeof Source>

/** How long failovers have waited for a quorum of the configuration with this epoch. The epoch is 0 if they have found none. */
const QuorumWait = struct({ epoch: t.number, forMs: t.number })
export type QuorumWait = t.TypeOf<typeof QuorumWait>

/** A process's state for a shard at the moment of its promise. */
const Vote = struct(
  {},
  {
    config: ShardConfig,
    head: Head,
    /** The replica has lossy changes that this process answered as the owner, and that no backup has acknowledged. */
    hasAnsweredAlone: t.literal(true),
    /** The voters in `config.replicaSet` that this process does not see as live. */
    lostVoters: t.readonlyArray(Process),
    /** A process without a configuration lists the members that may have one, because the proposer may not know them all. */
    mayKnowMore: t.readonlyArray(t.string),
    wait: QuorumWait,
  },
)
export type Vote = t.TypeOf<typeof Vote>

/** Opens the connections between two processes, and shows that the receiver is reachable. */
export const pingRpc = { name: 'ping', request: t.null, response: t.undefined, maxDelayMs: Infinity } satisfies Rpc

/** The `maxDelayMs` of RPCs for which commands wait. Without a bound, each of them could take two round trips on a slow link. */
const failoverDelayMs = 100

/** The receiver promises the epoch, unless it has already promised that epoch or a higher one. */
export const prepareRpc = {
  name: 'prepare',
  request: struct({ ...inEpoch, replicaSet: ReplicaSet }, { wait: QuorumWait }),
  response: t.union([
    struct({ kind: t.literal('promised'), vote: Vote }),
    struct({ kind: t.literal('preempted'), epoch: t.number }),
  ]),
  maxDelayMs: failoverDelayMs,
} satisfies Rpc
export type PrepareResponse = t.TypeOf<typeof prepareRpc.response>

/** The receiver builds its replica from the sources, and accepts the configuration. That may take seconds, so no batch waits. */
export const installRpc = {
  name: 'install',
  request: struct({ config: ShardConfig, branch: Branch, sources: t.readonlyArray(Source) }),
  response: t.undefined,
  maxDelayMs: 0,
} satisfies Rpc
export type Installation = t.TypeOf<typeof installRpc.request>

/** Reads the next page of a source. */
export const pageTopic = { name: 'page', request: struct(inEpoch), response: Page } satisfies Topic

/** The receiver accepts a configuration in which it has no replica. */
export const acceptRpc = {
  name: 'accept',
  request: ShardConfig,
  response: t.undefined,
  maxDelayMs: failoverDelayMs,
} satisfies Rpc

/** A configuration whose owner has begun to serve. Its replicas have all committed changes of the branch. */
const ChosenConfig = struct({ config: ShardConfig, branch: Branch })
export type ChosenConfig = t.TypeOf<typeof ChosenConfig>

/** Tells a voter that a configuration is chosen. */
export const learnRpc = {
  name: 'learn',
  request: ChosenConfig,
  response: t.undefined,
  maxDelayMs: Infinity,
} satisfies Rpc

/** A voter that may have missed a failover sends the owner its promised epoch and the branch of its replica. */
export const catchUpRpc = {
  name: 'catchUp',
  request: struct(inEpoch, { branch: Branch }),
  response: ChosenConfig,
  maxDelayMs: Infinity,
} satisfies Rpc

// Evacuation

/** A leaving process offers its replica to a successor. */
export const evacuateRpc = {
  name: 'evacuate',
  request: struct({ config: ShardConfig, head: Head }),
  response: t.undefined,
  maxDelayMs: 0,
} satisfies Rpc

/** Reads one page of an offered replica. */
export const snapshotTopic = {
  name: 'snapshot',
  request: struct({ shard: ShardNumber, head: Head, index: t.number }),
  response: Page,
} satisfies Topic
