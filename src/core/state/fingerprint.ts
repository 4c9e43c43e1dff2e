import type { Generation } from '../generation.js'
import type { PeerName } from '../protocol/message.js'

/** One generation of a named node. A restart begins a later generation. */
export interface PeerGeneration {
  readonly name: PeerName
  readonly generation: Generation
}

/** Hashes and fingerprints are whole numbers below this, which JSON carries exactly. */
export const hashEnd = 2 ** 53

const halfBits = 2 ** 32
/** How many values of the second half fit into the remaining 21 bits. */
const secondHalfEnd = 2 ** 21

/**
 * A hash of 53 bits for a name and a generation, from two hashes of 32 bits (FNV-1a with the finalizer of MurmurHash3).
 *
 * The fingerprint of a set of generations is the sum of their hashes. It ignores their order, and adding one takes constant time.
 * Two different sets have the same fingerprint with a probability of 2^-53. This is no protection against an attacker.
 */
export const hashOf = (peer: PeerGeneration): number => joinHalves(firstHash(peer), secondHash(peer))

/** Joins two hashes of 32 bits to one of 53: the whole first one, and the upper bits of the second. */
export const joinHalves = (first: number, second: number): number => (first >>> 0) * secondHalfEnd + (second >>> 11)

/** The sum modulo 2^53, without rounding. */
export const addHash = (a: number, b: number): number => (a < hashEnd - b ? a + b : a - (hashEnd - b))

/** The difference modulo 2^53, without rounding. */
export const subtractHash = (a: number, b: number): number => (a >= b ? a - b : a + (hashEnd - b))

const hashFrom =
  (seed: number, factor: number) =>
  ({ name, generation }: PeerGeneration): number => {
    let hash = seed
    for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), factor)
    hash = Math.imul(hash ^ (generation % halfBits), factor)
    hash = Math.imul(hash ^ Math.floor(generation / halfBits), factor)
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
    return hash ^ (hash >>> 16)
  }

const firstHash = hashFrom(0x811c9dc5, 0x01000193)
const secondHash = hashFrom(0x2f0b4c47, 0x9e3779b1)
