import { isIP } from 'node:net'
import { BoundedMap } from '../../core/lib/bounded-map.js'
import { messageOf } from '../../lib/show.js'
import type { Lookup } from './lookup.js'
import { setIoTimeout } from './timeouts.js'

/** As many as a node has peers at most, by default. */
const maxNames = 16_384

/** How long a caller waits for a new lookup of a name whose addresses are known. DNS usually answers in a few milliseconds. */
const refreshWaitMs = 50

interface HostName {
  /** The result of the last successful lookup. */
  addresses: readonly string[]
  /** The lookup in progress. It never rejects. */
  lookup: Promise<void> | undefined
  /** Why the last lookup failed. */
  error: Error | undefined
  /** Whether the last lookup failed or is taking too long. */
  isFailing: boolean
}

/**
 * The IP addresses of host names. Each new connection resolves its host again, so that it finds a peer that has moved.
 *
 * A DNS outage must not look like a failure of the peers: a name keeps its last known addresses while lookups fail or hang, and
 * nobody waits for them. One lookup runs at a time, so that a silent name server never occupies all threads that Node has for
 * lookups: the application needs them, too.
 */
export class HostNames {
  readonly #names = new BoundedMap<string, HostName>(maxNames)
  readonly #closing = new AbortController()
  readonly #toPrefetch = new Set<string>()
  #queue: Promise<void> = Promise.resolve()

  constructor(private readonly options: { readonly lookup: Lookup; readonly connectTimeoutMs: number }) {}

  /** Returns at least one IP address, in the order of the resolver; rejects if none is known in time. `signal` stops waiting. */
  async resolve(host: string, signal?: AbortSignal): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host]
    const name = this.#nameOf(host)
    name.lookup ??= this.#enqueue(host, name)
    if (name.addresses.length > 0) {
      if (!name.isFailing && !(await isSettledIn(refreshWaitMs, name.lookup, signal))) name.isFailing = true
      return name.addresses
    }
    const { connectTimeoutMs } = this.options
    const isSettled = await isSettledIn(connectTimeoutMs, name.lookup, signal)
    if (name.addresses.length > 0) return name.addresses
    throw isSettled && name.error !== undefined
      ? name.error
      : new Error(`${host} did not resolve in ${connectTimeoutMs} ms`)
  }

  /** Resolves a name in the background, so that it has addresses if DNS fails before its first use. */
  prefetch(host: string): void {
    if (isIP(host) !== 0 || this.#toPrefetch.size >= maxNames) return
    const isIdle = this.#toPrefetch.size === 0
    this.#toPrefetch.add(host)
    if (isIdle) void this.#prefetchAll()
  }

  /** Cancels lookups. Whatever waits for one is rejected. */
  close(): void {
    this.#closing.abort(new Error('the transport is closed'))
  }

  /** Queues one name at a time, so that a message waits for at most one of these lookups. */
  async #prefetchAll(): Promise<void> {
    for (const host of this.#toPrefetch) {
      const name = this.#nameOf(host)
      await (name.lookup ??= this.#enqueue(host, name))
      this.#toPrefetch.delete(host)
    }
  }

  #nameOf(host: string): HostName {
    const known = this.#names.get(host)
    if (known !== undefined) return known
    const added = { addresses: [], lookup: undefined, error: undefined, isFailing: false }
    this.#names.set(host, added)
    return added
  }

  #enqueue(host: string, name: HostName): Promise<void> {
    const lookup = this.#queue.then(() => this.#update(host, name))
    this.#queue = lookup
    return lookup
  }

  async #update(host: string, name: HostName): Promise<void> {
    try {
      const found = await this.#lookUp(host)
      const addresses = [...new Set(found)].filter((address) => isIP(address) !== 0)
      if (addresses.length === 0) throw new Error(`${host} has no address`)
      name.addresses = addresses
      name.isFailing = false
    } catch (error) {
      name.error = error instanceof Error ? error : new Error(messageOf(error))
      name.isFailing = true
    }
    name.lookup = undefined
  }

  #lookUp(host: string): Promise<readonly string[]> {
    const { signal } = this.#closing
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason as Error)
      if (signal.aborted) return abort()
      signal.addEventListener('abort', abort)
      const done = (): void => signal.removeEventListener('abort', abort)
      // The application's function may also throw, or return no promise.
      const found = new Promise<readonly string[]>((settle) => settle(this.options.lookup(host, signal)))
      found.finally(done).then(resolve, reject)
    })
  }
}

const isSettledIn = (ms: number, work: Promise<void>, signal?: AbortSignal): Promise<boolean> =>
  new Promise((resolve) => {
    const settle = (isSettled: boolean): void => {
      cancel()
      signal?.removeEventListener('abort', giveUp)
      resolve(isSettled)
    }
    const giveUp = (): void => settle(false)
    const cancel = setIoTimeout(ms, giveUp, { keepsAlive: false })
    signal?.addEventListener('abort', giveUp)
    void work.then(() => settle(true))
  })
