import { joinHalves } from '../../state/fingerprint.js'

const halfBits = 2 ** 32

// Signed, like the results of bit operations.
const [firstSeed, firstFactor] = [0x811c9dc5 | 0, 0x9e3779b1 | 0] as const
const [secondSeed, secondFactor] = [0x2f0b4c47 | 0, 0x85ebca6b | 0] as const

/**
 * A checksum of 32 bits over heartbeats in their order.
 *
 * The receiver of truncated heartbeats restores the most likely ones, and this checksum shows whether they are correct. Header
 * compression does the same (ROHC, RFC 5795). Two sequences that differ in one 32-bit number always have different checksums, others
 * with a probability of 1 - 2^-32.
 */
export class HeartbeatChecksum {
  #sum: number = firstSeed

  add(heartbeat: number): void {
    this.#sum = mix(this.#sum, heartbeat, firstFactor)
  }

  get value(): number {
    return this.#sum >>> 0
  }
}

/** A checksum of 53 bits over versions in their order. It is compared all the time, so it has more bits. */
export class VersionsChecksum {
  #first: number = firstSeed
  #second: number = secondSeed

  add(maxVersion: number, gcVersion: number): void {
    this.#first = mix(mix(this.#first, maxVersion, firstFactor), gcVersion, firstFactor)
    this.#second = mix(mix(this.#second, maxVersion, secondFactor), gcVersion, secondFactor)
  }

  get value(): number {
    return joinHalves(this.#first, this.#second)
  }
}

const mix = (sum: number, number: number, factor: number): number => {
  const lower = mixHalf(sum, number | 0, factor)
  return number < halfBits ? lower : mixHalf(lower, Math.floor(number / halfBits), factor)
}

const mixHalf = (sum: number, half: number, factor: number): number => {
  const product = Math.imul(sum ^ half, factor)
  return product ^ (product >>> 16)
}
