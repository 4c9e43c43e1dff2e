/** Phi of a refused or timed-out connection. It assumes that 1 in 1,000 attempts to connect to a live process fails. */
export const unreachablePhi = 3

/** A suspicion lists at most this many reporters of each kind. More would not shorten its timeout. */
export const maxReporters = 3

/** Two nodes that cannot connect to a peer rule out a mere pause. */
export const unreachableQuorum = 2
