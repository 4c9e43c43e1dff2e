/**
 * One in this many contacts goes to a random peer, which replaces a member of the active view. A lower number opens more connections.
 * A higher one saves little, because then most new connections are those of probes.
 */
export const contactsPerReplacement = 32

/** For this many rounds a peer is new, and joins the active view when it starts an exchange. */
export const newPeerRounds = 8

/** How many names that are known from digests only are kept, to request their state. */
export const maxRequested = 1024

/** A peer whose state found no capacity is declined for one round, then for two, and so on up to this many. */
export const maxDeclinedRounds = 16

/** A node that gossips peers which were forgotten here is expected to have forgotten them after this many rounds. */
export const outdatedRounds = 16

/** A cluster is at rest after this many rounds without a change. By then the rounds have repaired the losses of the last push. */
export const roundsUntilRest = 16
