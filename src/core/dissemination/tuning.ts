/** Status changes are collected for up to this many pauses: a suspicion and its refutation have seconds to spread. */
export const maxStatusPauses = 10

/** Each waiting rumor extends the collection time by this many pauses. */
export const pausesPerRumor = 4

/**
 * If a push is late, the next pause is this many times the delay. A process that is late has too much to do, and many small pushes
 * would make it later still.
 */
export const pausePerDelay = 16

/** `rumorRepeats` applies unchanged to clusters of up to this many nodes. */
export const ordinaryNodes = 100
