import { lookup as systemLookup, Resolver, TIMEOUT, CANCELLED } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'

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
