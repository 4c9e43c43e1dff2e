/** A peer may write faster than this node copies its map. Without this limit, the node would then wait forever. */
const maxPasses = 4

/**
 * The version at which a new copy of a peer's map has all of its keys. A join and a resync both wait for it.
 *
 * A key that the peer rewrites meanwhile moves above this version. So a copy that reaches the version with a cut delta may lack the key
 * altogether, and needs another pass, up to the newest version. A copy that has caught up once has all old keys.
 */
export class AwaitedVersion {
  #passesLeft = maxPasses - 1

  constructor(public version: number) {}

  /** Records that the copy has `heldVersion`, and that another node has `heardVersion`. */
  update(heldVersion: number, heardVersion: number): void {
    if (heldVersion < this.version || this.#passesLeft === 0) return
    this.version = heardVersion
    this.#passesLeft = heldVersion < heardVersion ? this.#passesLeft - 1 : 0
  }
}
