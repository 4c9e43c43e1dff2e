import { lookup as systemLookup, Resolver, TIMEOUT, CANCELLED } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { BoundedMap } from '../../../core/lib/bounded-map.js'
import { messageOf } from '../../../lib/show.js'
import { setIoTimeout } from './timeouts.js'

/**
 * Returns all IP addresses of a host name.
 *
 * `signal` aborts when the node stops. A lookup that continues after that keeps the process alive.
 */
export type Lookup = (host: string, signal: AbortSignal) => Promise<readonly string[]>

/**
 * The system's resolver (`getaddrinfo`), which also knows `/etc/hosts` and search domains.
 *
 * A running `getaddrinfo` cannot be cancelled: while the name servers are silent it blocks one of the few threads that Node uses for
 * lookups, and even `process.exit()` waits for it, 20 s and more. So this first sends the name servers a query that can be
 * cancelled, and asks the system only if one of them responds.
 */
export const lookUp: Lookup = async (host, signal) => {
  if (!(await isInHostsFile(host))) await expectResponse(host, signal)
  return (await systemLookup(host, { all: true, verbatim: true })).map(({ address }) => address)
}

/** Rejects if no name server responds in time or `signal` aborts. Any response will do, also that there is no such name. */
export const expectResponse = async (
  host: string,
  signal: AbortSignal,
  resolver = new Resolver({ timeout: 2000, tries: 2 }),
): Promise<void> => {
  signal.throwIfAborted()
  const cancel = (): void => resolver.cancel()
  signal.addEventListener('abort', cancel)
  try {
    await resolver.resolve4(host)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === TIMEOUT || code === CANCELLED) throw new Error(`no name server responds to ${host}`, { cause: error })
  } finally {
    signal.removeEventListener('abort', cancel)
  }
}

const hostsFile =
  process.platform === 'win32'
    ? `${process.env['SystemRoot'] ?? 'C:\\Windows'}\\System32\\drivers\\etc\\hosts`
    : '/etc/hosts'

const isInHostsFile = async (host: string): Promise<boolean> => {
  const text = await readFile(hostsFile, 'utf8').catch(() => '')
  return text.replace(/#.*/g, '').toLowerCase().split(/\s+/).includes(host.toLowerCase())
}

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
