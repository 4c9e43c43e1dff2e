/** How many keys or bytes one writer has published on this node, and how many it may publish. */
export interface Share {
  /** The writer's namespace, or `undefined` for the application. */
  readonly namespace: string | undefined
  readonly used: number
  /** Shrinks as others take up space, so it can be less than `used`. */
  readonly max: number
}

/**
 * A node's fullest shares of `maxKeysPerPeer` and `maxStateBytes`. The application and each namespace have their own
 * shares, and the fullest has the least room left.
 */
export interface FullestShares {
  readonly keys: Share
  readonly bytes: Share
}
