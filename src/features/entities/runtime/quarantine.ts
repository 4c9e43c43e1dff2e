/**
 * What events and timers share to find work that kills its process. A crash counts against all work that the process had
 * begun. Work that has met several crashes runs in isolation, so the last crash counts only against the culprit.
 */
import type { Gossip } from '../../../gossip/index.js'
import { memoizeByIdentity } from '../../common/memoize.js'
import { Semaphore } from './semaphore.js'

/** Work that has met this many crashes is not run again until an operator retries it. */
export const quarantineAfterCrashes = 4

/** Lets one possible poison event or timer run at a time. All entity types of a node share it, because they crash together. */
export const isolationOf = memoizeByIdentity<Gossip, Semaphore>(() => new Semaphore(() => 1))
