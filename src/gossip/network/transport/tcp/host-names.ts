import { lookup as systemLookup, Resolver, TIMEOUT, CANCELLED, NODATA } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { defer, firstValueFrom, fromEvent, takeUntil } from 'rxjs'
import { BoundedMap } from '../../../../lib/pure/bounded-map.js'
import { messageOf } from '../../../../lib/show.js'
import { isSettledIn } from '../connections/timeouts.js'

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
  // Windows resolves `localhost` although its hosts file does not list it.
  const isLocalName = host.toLowerCase() === 'localhost' || (await isInHostsFile(host))
  if (!isLocalName) await expectResponse(host, signal, await searchDomains())
  return (await systemLookup(host, { all: true, verbatim: true })).map(({ address }) => address)
}

/**
 * Rejects if no name server responds in time or `signal` aborts. Any response will do, also that there is no such name. So will an address
 * in a search domain: the name server of a cluster passes a short name on to its upstream, which may be silent.
 */
export const expectResponse = async (
  host: string,
  signal: AbortSignal,
  domains: readonly string[],
  resolver = new Resolver({ timeout: 2000, tries: 2 }),
): Promise<void> => {
  signal.throwIfAborted()
  const cancel = (): void => resolver.cancel()
  signal.addEventListener('abort', cancel)
  try {
    const bare = resolver.resolve4(host)
    const fullNames = host.endsWith('.') ? [] : domains.map((domain) => `${host}.${domain}`)
    // If no search domain has the name, the system would wait for the bare one.
    const completed = Promise.any(fullNames.map((name) => addressesOf(name, resolver))).catch(() => bare)
    await Promise.race([bare, completed])
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === TIMEOUT || code === CANCELLED) throw new Error(`no name server responds to ${host}`, { cause: error })
  } finally {
    signal.removeEventListener('abort', cancel)
    cancel()
  }
}

/** A cluster may have only IPv6. */
const addressesOf = (name: string, resolver: Resolver): Promise<string[]> =>
  resolver.resolve4(name).catch((error: unknown) => {
    if ((error as NodeJS.ErrnoException).code !== NODATA) throw error
    return resolver.resolve6(name)
  })

/** Like the system, this takes the last line that sets them. */
const searchDomains = async (): Promise<readonly string[]> => {
  const text = await readFile('/etc/resolv.conf', 'utf8').catch(() => '')
  return (
    text
      .match(/(?<=^(search|domain)[ \t]).*/gm)
      ?.at(-1)
      ?.match(/\S+/g) ?? []
  )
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
  addresses: readonly string[]
  /** The lookup in progress. It never rejects. */
  lookup?: Promise<void> | undefined
  /** Set if the last lookup has failed or is taking too long. */
  error?: Error | undefined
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
  /** The end of the queue of lookups. */
  #lastLookup: Promise<void> = Promise.resolve()

  constructor(private readonly options: { readonly lookup: Lookup; readonly connectTimeoutMs: number }) {}

  /** Returns at least one IP address, in the order of the resolver; rejects if none is known in time. `signal` stops waiting. */
  async resolve(host: string, signal?: AbortSignal): Promise<readonly string[]> {
    if (isIP(host) !== 0) return [host]
    const name: HostName = this.#names.get(host) ?? { addresses: [] }
    const lookup = this.#refresh(host, name)
    const isKnown = name.addresses.length > 0
    if (isKnown && name.error !== undefined) return name.addresses
    const waitMs = isKnown ? refreshWaitMs : this.options.connectTimeoutMs
    if (!(await isSettledIn(waitMs, lookup, signal))) name.error = new Error(`${host} did not resolve in ${waitMs} ms`)
    if (name.addresses.length === 0 && name.error !== undefined) throw name.error
    return name.addresses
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
      await this.#refresh(host, this.#names.get(host) ?? { addresses: [] })
      this.#toPrefetch.delete(host)
    }
  }

  /** Queues a lookup, unless the name has one already. */
  #refresh(host: string, name: HostName): Promise<void> {
    this.#names.set(host, name)
    if (name.lookup === undefined) {
      name.lookup = this.#lastLookup.then(() => this.#update(host, name))
      this.#lastLookup = name.lookup
    }
    return name.lookup
  }

  async #update(host: string, name: HostName): Promise<void> {
    const { signal } = this.#closing
    // The application's function may also throw, return no promise, or ignore the signal.
    const found$ = defer(async () => this.options.lookup(host, signal)).pipe(takeUntil(fromEvent(signal, 'abort')))
    try {
      const found = signal.aborted ? [] : await firstValueFrom(found$, { defaultValue: [] })
      signal.throwIfAborted()
      const addresses = [...new Set(found)].filter((address) => isIP(address) !== 0)
      if (addresses.length === 0) throw new Error(`${host} has no address`)
      name.addresses = addresses
      name.error = undefined
    } catch (error) {
      name.error = error instanceof Error ? error : new Error(messageOf(error))
    }
    name.lookup = undefined
  }
}
