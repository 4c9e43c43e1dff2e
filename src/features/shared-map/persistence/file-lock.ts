import { join } from 'node:path'
import type { Clock } from '../../../lib/pure/clock.js'
import { randomId } from '../../../lib/random.js'
import { call, errorOf, exists, type FileWork } from './disk.js'
import { hostId } from './host-id.js'

/** How long a claim stays valid without a renewal. This is the longest that a killed process can delay a restart. */
export const staleAfterMs = 5000

/** A process's claim to the lock. It's a folder named `PID-HOST-RANDOM`, whose modification time is its last renewal. */
export interface Claim {
  readonly name: string
  readonly renewedMs: number
}

export type LockOutcome =
  | { readonly kind: 'held' }
  | { readonly kind: 'taken'; readonly rival: Claim }
  /** We can't write next to the file, for example because only the file itself is mounted. */
  | { readonly kind: 'unavailable'; readonly cause: unknown }

/**
 * An advisory lock on a file, kept in the folder `FILE.grapevine-lock`. A process adds its claim to the folder and then
 * lists it, so if two claim the lock together, at least one sees the other and withdraws.
 *
 * A stale claim may belong to a paused process, which can wake up partway through a save. The holder therefore keeps
 * its temporary files inside its claim, so it can't rename them into place once the claim has been removed.
 *
 * Lock libraries offer no such fencing. They also need a native module, which can't be bundled, or install signal
 * handlers, which can kill a process during a graceful shutdown.
 */
export class FileLock {
  /** Where to put temporary files. It's a subfolder of our claim, so using it doesn't change the claim's time. */
  readonly temporaryFolder: string
  readonly #claimPath: string
  readonly #folder: string
  readonly #name = `${process.pid}-${hostId()}-${randomId(6)}`

  constructor(
    file: string,
    private readonly clock: Clock,
  ) {
    this.#folder = `${file}.grapevine-lock`
    this.#claimPath = join(this.#folder, this.#name)
    this.temporaryFolder = join(this.#claimPath, 'tmp')
  }

  /** Asks the file system, because another process may have taken over while we were paused. */
  isHeld(): FileWork<boolean> {
    return exists(this.temporaryFolder)
  }

  /** Takes the lock unless another process has a valid claim. Removes stale claims. */
  *tryAcquire(): FileWork<LockOutcome> {
    const outcome = yield* this.#claim()
    if (outcome.kind !== 'held') yield* this.release()
    return outcome
  }

  /** Keeps our claim from going stale. Does nothing if we don't have one, or if the disk fails. */
  *renew(): FileWork {
    const now = new Date(this.clock().wallMs)
    yield* errorOf(call('utimes', this.#claimPath, now, now))
  }

  *release(): FileWork {
    yield* errorOf(remove(this.#claimPath))
    yield* errorOf(call('rmdir', this.#folder)) // fails if another process has a claim
  }

  *#claim(): FileWork<LockOutcome> {
    // Look for rivals even if we can't add a claim, since the folder may belong to another user's process.
    const failure = yield* errorOf(call('mkdir', this.temporaryFolder, { recursive: true }))
    yield* this.renew()
    try {
      const others = yield* this.#otherClaims()
      const rival = others.find((claim) => !this.#isStale(claim))
      if (rival !== undefined) return { kind: 'taken', rival }
      if (failure !== undefined) return { kind: 'unavailable', cause: failure }
      for (const { name } of others) yield* remove(join(this.#folder, name))
      return { kind: 'held' }
    } catch (cause) {
      return { kind: 'unavailable', cause: failure ?? cause }
    }
  }

  *#otherClaims(): FileWork<Claim[]> {
    const claims: Claim[] = []
    for (const name of yield* call('readdir', this.#folder)) {
      try {
        if (name !== this.#name)
          claims.push({ name, renewedMs: (yield* call('stat', join(this.#folder, name))).mtimeMs })
      } catch (cause) {
        if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause // it has just been withdrawn
      }
    }
    return claims
  }

  /** A running PID proves nothing, because containers reuse them. A renewal in the future predates a clock change. */
  #isStale(claim: Claim): boolean {
    return Math.abs(this.clock().wallMs - claim.renewedMs) > staleAfterMs || hasExited(claim)
  }
}

export const pidOf = ({ name }: Claim): number => Number.parseInt(name)

const remove = (folder: string): FileWork => call('rm', folder, { recursive: true, force: true })

/** Whether the claim was made on this host by a process that no longer exists. */
const hasExited = (claim: Claim): boolean => {
  if (claim.name.split('-')[1] !== hostId()) return false
  try {
    process.kill(pidOf(claim), 0) // only checks that the process exists
    return false
  } catch (cause) {
    return (cause as NodeJS.ErrnoException).code === 'ESRCH'
  }
}
