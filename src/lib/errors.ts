/** The base of the errors of a node and its features; `code` is stable, the message says what to change. */
export abstract class GossipError extends Error {
  abstract readonly code: string

  constructor(message: string, options?: ErrorOptions) {
    super(message, options)
    this.name = new.target.name
  }
}

/**
 * An option is missing, is out of range, or contradicts another, or an argument such as a pattern of keys is invalid. Also thrown by
 * the import of an entry point that needs a package which is missing or too old.
 */
export class ConfigError extends GossipError {
  readonly code = 'CONFIG'
}

/** `start` could not listen: the port is in use, the address is not local, or permission was denied. */
export class BindError extends GossipError {
  readonly code = 'BIND'
}

export type LimitName =
  'maxKeyBytes' | 'maxEntryBytes' | 'maxKeysPerPeer' | 'maxStateBytes' | 'maxValueBytes' | 'maxMapBytes'

/** A value, key or expiry is invalid. Nothing was written. */
export class ValueError extends GossipError {
  readonly code = 'VALUE'
  /**
   * The limit on bytes or keys that the write exceeds, or whose share it exceeds. It belongs to the node or to a shared map.
   * `undefined` if the write is invalid for another reason.
   */
  readonly limit: { readonly name: LimitName; readonly max: number } | undefined

  constructor(message: string, options?: ErrorOptions & { readonly limit?: ValueError['limit'] }) {
    super(message, options)
    this.limit = options?.limit
  }
}

/** The key is not in the schema, is reserved, or is not a string. */
export class UnknownKeyError extends GossipError {
  readonly code = 'UNKNOWN_KEY'
}

/** Another live process uses the name of this node. `start` rejects with it, or `statusDetails` shows it as the reason of a later stop. */
export class NameConflictError extends GossipError {
  readonly code = 'NAME_CONFLICT'

  constructor(
    message: string,
    /** `{ host, port }` of the other process, if known. */
    readonly rival?: { readonly host: string; readonly port: number },
  ) {
    super(message)
  }
}

/** The call needs a node that is running or has not been stopped, or it would create something that the node has already. */
export class LifecycleError extends GossipError {
  readonly code = 'LIFECYCLE'
}
