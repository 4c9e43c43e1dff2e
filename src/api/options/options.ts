import type { Observable } from 'rxjs'
import type { Admit } from './admit.js'
import type { Schema } from './schema.js'

/** The name and address of a node, and how it finds the cluster. */
export interface AddressOptions {
  /** The cluster's name. Nodes of different clusters refuse each other. */
  readonly cluster: string
  /**
   * The port to listen on. Default 0, which takes any free port. With a range like `'9000-9015'`, the node takes the
   * first free port.
   */
  readonly port?: number | string | undefined
  /**
   * The address to bind to. Default `127.0.0.1`, because messages are not encrypted by default.
   *
   * On several machines, use an address that the others can reach. In a container, use `0.0.0.0`.
   */
  readonly host?: string | undefined
  /**
   * `host:port` or `host` under which others reach this node; the port defaults to the one bound. Default: the bound
   * address, or for a wildcard the machine's only external address.
   */
  readonly advertise?: string | undefined
  /** Stable name of this node. Default: the advertised `host:port`. Give one if addresses change and identity must not. */
  readonly name?: string | undefined
  /** The `host:port` of nodes through which this node joins. Each attempt resolves DNS names again. Default: none. */
  readonly seeds?: readonly string[] | undefined
  /**
   * The node sees the cluster without being a member: no peer learns about it, and its own values reach nobody. For tools that
   * inspect a cluster. It needs `seeds`. Default `false`.
   */
  readonly observer?: boolean | undefined
}

/**
 * Keys that all nodes of a cluster share, each as `npx grapevine-rx key` prints it: 32 random bytes in base64. `'plain'` stands for
 * messages without encryption. The type allows `undefined`, as the value of an environment variable may be; a node refuses it.
 */
export type KeyTexts = readonly (string | undefined)[]

/** Who can read and write the messages of the cluster. */
export interface SecurityOptions {
  /**
   * Encrypts and authenticates all messages. A node encrypts with the first key and accepts all of them. An Observable changes the
   * keys while the node runs: `docs/security.md` shows the steps. `start` waits for its first list. Default: no encryption.
   *
   * @example keys: [process.env.GOSSIP_KEY]
   */
  readonly keys?: KeyTexts | Observable<KeyTexts> | undefined
  /**
   * Decides whose messages this node accepts. It is called for each message, so it must be fast. Default: every node that has the
   * keys, or a certificate.
   *
   * @example admit: ({ address }) => !blocked.check(address) // const blocked = new net.BlockList()
   */
  readonly admit?: Admit | undefined
}

/** How fast the protocol runs. */
export interface TimingOptions {
  /**
   * The time between two gossip rounds. Rounds spread heartbeats and repair what rumors missed. Half the time doubles
   * the traffic.
   */
  readonly roundIntervalMs?: number | undefined
  /** Each round comes up to this much earlier or later, so that nodes do not send at the same time. */
  readonly roundJitterMs?: number | undefined
  /** How many live peers a node contacts in each round. Traffic grows in proportion. */
  readonly fanout?: number | undefined
  /**
   * The size of the active view: the live peers that a node contacts in turn, so that it can reuse their connections.
   *
   * One contact in 32 replaces a partner at random. A partner that does not reply is replaced at once. With 0, each
   * round picks a random peer.
   */
  readonly partners?: number | undefined
  /** How often a node raises its heartbeat. Detecting a silent peer takes a few of these intervals. */
  readonly heartbeatIntervalMs?: number | undefined
  /** How often a peer in doubt is probed. Also the resolution at which a node detects its own pauses. */
  readonly evaluationIntervalMs?: number | undefined
  /** How long a node waits for a reply. If replies are usually slower, it waits up to eight times as long. */
  readonly exchangeTimeoutMs?: number | undefined
  /** Longest pause between two attempts at a seed that does not answer. */
  readonly seedBackoffCapMs?: number | undefined
  /**
   * How many live peers receive this node's goodbye and pass it on. If all of them stop at that moment, this node is
   * declared failed.
   */
  readonly goodbyeFanout?: number | undefined
  /**
   * How long a node collects rumors (writes, joins, departures) before it pushes them. Each hop adds this delay. An
   * overloaded node waits longer, up to one round.
   */
  readonly rumorDelayMs?: number | undefined
  /** How many live peers receive each push of rumors. With 0, only rounds spread writes; suspicions are still pushed. */
  readonly rumorFanout?: number | undefined
  /**
   * How many times each node pushes a rumor. The number grows with message loss, and above 100 nodes. A rumor costs about
   * `rumorFanout` x `rumorRepeats` messages for each node.
   */
  readonly rumorRepeats?: number | undefined
  /** A push repeats the writes of this period, so that a lost push leaves no gap. This costs bytes when writes are frequent. */
  readonly rumorOverlapMs?: number | undefined
  /** Flow control never limits this node to fewer writes a second. */
  readonly minWritesPerSecond?: number | undefined
}

/** When a peer is declared failed, and for how long it is remembered. */
export interface DetectionOptions {
  /** The assumed distribution of heartbeat intervals. `normal` reacts sooner, and `exponential` tolerates more variation. */
  readonly phiDistribution?: 'normal' | 'exponential' | undefined
  /** Phi, of silence and failed probes, at which a peer is suspected. It fails unless it refutes the suspicion. */
  readonly suspectPhi?: number | undefined
  /** A silent peer is probed when its phi reaches this value. Must be below `suspectPhi`. */
  readonly probePhi?: number | undefined
  /** An ack that takes longer is overdue. Where acks usually take longer, more is allowed. */
  readonly probeTimeoutMs?: number | undefined
  /** About how many nodes probe a silent or suspected peer at a time. */
  readonly probers?: number | undefined
  /** How many heartbeat intervals are averaged. A larger window adapts more slowly. */
  readonly phiWindow?: number | undefined
  /** The minimum standard deviation of heartbeat intervals; at least 75 % of the mean is used. A higher value delays probes. */
  readonly phiMinDeviationMs?: number | undefined
  /** Additional silence that is tolerated. It delays the detection of a silent peer by the same time. */
  readonly phiAcceptablePauseMs?: number | undefined
  /** Longer heartbeat intervals count as outages and are not averaged. The default is at least 20 rounds or heartbeats. */
  readonly maxIntervalMs?: number | undefined
  /**
   * A peer that failed or left is forgotten after this time. Digests include it for half of the time. A longer
   * partition heals only through a seed.
   */
  readonly failedGraceMs?: number | undefined
  /** How long tombstones are kept. A peer that was away for longer copies the whole map again. */
  readonly tombstoneGraceMs?: number | undefined
}

/** Limits on sizes and counts. All nodes of a cluster should use the same values. */
export interface LimitOptions {
  /** The maximum size of an encoded message. */
  readonly maxMessageBytes?: number | undefined
  /**
   * The maximum size of a digest; never more than half of a message. If not all peers fit, each exchange compares some
   * of them.
   */
  readonly maxDigestBytes?: number | undefined
  /**
   * The maximum number of peers in a digest while nothing changes. In a larger cluster, idle traffic and CPU stay
   * constant, and heartbeats spread more slowly.
   */
  readonly maxDigestPeers?: number | undefined
  /** `set` refuses an entry (key and value, encoded) that is larger. At most a quarter of `maxMessageBytes`. */
  readonly maxEntryBytes?: number | undefined
  /** Longest key, in bytes of UTF-8. */
  readonly maxKeyBytes?: number | undefined
  /** Deepest nesting of a value. */
  readonly maxDepth?: number | undefined
  /** The maximum number of keys of one peer, including tombstones. */
  readonly maxKeysPerPeer?: number | undefined
  /** The maximum number of peers that a node stores. */
  readonly maxPeers?: number | undefined
  /** The maximum encoded size of the values of all peers. A node refuses further values and reports it. */
  readonly maxStateBytes?: number | undefined
}

/** All options of a node. `undefined` selects the default. */
export interface AllOptions<S extends Schema = Schema>
  extends AddressOptions, SecurityOptions, TimingOptions, DetectionOptions, LimitOptions {
  /** An io-ts codec or Standard Schema validator for each key. It checks keys and values at compile time and at run time. */
  readonly schema?: S | undefined
}

/** The options of `createGossip`. If `S` is a specific schema, `schema` is required, so that the values of peers are checked. */
export type GossipOptions<S extends Schema = Schema> = AllOptions<S> &
  (string extends keyof S ? unknown : { readonly schema: S })
