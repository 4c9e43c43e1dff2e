/**
 * The constants of the failure detector that are not options. Times follow the options and the measured round-trip time, so that they
 * suit slow networks as well.
 */

/** A node confirms a suspicion when its own failed probes reach this phi. On a good network, one probe is enough. */
export const confirmPhi = 1

/** Nodes asked to probe a peer: at least 3, as in SWIM, and more on a network with loss. */
export const minHelpers = 3
export const maxHelpers = 12

/** The accepted probability that all indirect probes of a live peer fail. It determines the number of helpers. */
export const indirectFailureRate = 1 / 1000

/** Indirect probes are awaited for this many ack timeouts: a request and a probe, over links that may be slower than most. */
export const indirectTimeouts = 4

/** Most probes sent at one evaluation: when half the cluster is out of reach, probing more does not help. */
export const maxProbesAtOnce = 8

/** Most silent peers probed at one heartbeat. With 8 `probers`, a node reaches this limit when four fifths of its peers are silent. */
export const maxSilentProbes = 32

/** Live peers that a node scans for silence at each heartbeat. In a larger cluster the nodes share the work. */
export const maxScanned = 256

/**
 * A connection that the other side closed is dialled again after this time. A peer that leaves says goodbye first, and 40 ms are
 * enough for two hops of gossip.
 */
export const redialDelayMs = 40

/**
 * The time that a peer has to refute a suspicion: the longest of so many rounds, median round trips and push intervals (`rumorDelayMs`).
 * A suspicion and its refutation need a few hops each, 0.2 s in all by default.
 *
 * - `crash`: two nodes cannot connect to the peer. 0.6 s also hide a restart that takes half a second.
 * - `pause`: the peer does not answer. The probes take more than a second, so 3 s tolerate a pause of 4 s.
 */
export const timeToRefute = {
  crash: { rounds: 0.6, roundTrips: 8, pushes: 12 },
  pause: { rounds: 3, roundTrips: 16, pushes: 12 },
} as const

/** Open suspicions are repeated at most once in this many median round trips, so that an overloaded cluster gets no more load. */
export const repeatRoundTrips = 8

/** For this many rounds after any refutation, a suspected crash gets the longer timeout, `timeToRefute.pause`. */
export const recentRefutationRounds = 5

/** A suspicion without a confirmation lasts twice as long, because the reporter may be the faulty node. */
export const unconfirmedFactor = 2

/** A node does not repeat a refutation for this many push intervals, because it is still pushing the first one. */
export const refutationPushes = 5

/** A suspicion is ignored if its heartbeat is further ahead than this. No honest node lags by 18 hours of heartbeats. */
export const maxHeartbeatsAhead = 65_536

/** The first and the longest `SuspicionBackoff`. */
export const minBackoffRounds = 8
export const maxBackoffRounds = 64

/** The most peers with a backoff. In a larger cluster a node rarely probes the same peer twice. */
export const maxBackoffs = 256

/** The most peers that this node probes as a helper, and the most requesters for each. */
export const maxRequests = 64

/** The most inbound connections that are remembered for notifying suspects. Only a few peers dial each node regularly. */
export const maxChannels = 16

/** After a peer recovers, a node probes up to 4 other failed peers at each of the next 3 heartbeats. Some of them may really be dead. */
export const maxRecoveryProbes = 4
export const recoveryHeartbeats = 3
