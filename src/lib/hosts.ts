/** Whether the host stands for all interfaces, like `0.0.0.0`. */
export const isWildcard = (host: string): boolean => wildcards.has(canonical(host))

/** Whether the host stands for the local machine, like `127.0.0.1`. */
export const isLoopback = (host: string): boolean => loopback.test(canonical(host))

const wildcards: ReadonlySet<string> = new Set(['', '0.0.0.0', '[::]', '[::ffff:0:0]'])
const loopback = /^127(\.\d+){3}$|^\[::1\]$|^\[::ffff:7f..:|^(.+\.)?localhost\.?$/

/** Normalizes a host with the URL parser, which also understands `0` and `127.1`. IPv6 addresses get brackets. */
const canonical = (host: string): string => {
  const url = host.includes(':') ? `http://[${host}]/` : `http://${host}/`
  return URL.canParse(url) ? new URL(url).hostname : host
}
