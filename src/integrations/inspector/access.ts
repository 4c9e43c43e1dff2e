import type { IncomingMessage, ServerResponse } from 'node:http'
import { createHash, timingSafeEqual } from 'node:crypto'
import { ConfigError } from '../../lib/errors.js'
import { isLoopback } from '../../lib/hosts.js'

/** Printable ASCII without spaces, which every client can send in a header. */
const usableToken = /^[!-~]{16,}$/
const advice = 'at least 16 letters, digits and symbols, for example from: openssl rand -hex 16'

/** Throws a `ConfigError` if the options would allow access from other machines without a strong token. */
export const checkAccess = (host: string, token: unknown): void => {
  if (token !== undefined && typeof token !== 'string')
    throw new ConfigError(`the inspector's "token" must be a string; quote it if it comes from YAML or JSON`)
  if (token === undefined && !isLoopback(host)) {
    throw new ConfigError(
      `the inspector needs a "token" to listen on ${host}, which other machines can reach; use ${advice}`,
    )
  }
  if (token !== undefined && !usableToken.test(token)) {
    throw new ConfigError(
      `the inspector's "token" is too short, or contains spaces or non-ASCII characters; use ${advice}`,
    )
  }
}

/** Fails a request with an HTTP status and a short message for the client. */
export class HttpError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

/** `read` lets a request see the dashboard. `write` also lets it change things. */
export type Access = 'none' | 'read' | 'write'

/** Throws an `HttpError` with status 401 or 403 unless the request has the access that its route needs. */
export const authorize = (
  needs: Access,
  request: IncomingMessage,
  response: ServerResponse,
  token: string | undefined,
): void => {
  const access = accessOf(request, token)
  if (needs === 'none' || access === 'write' || access === needs) return
  if (token === undefined) {
    if (needs === 'read')
      throw new HttpError(
        403,
        'this host name is not allowed; open the inspector via localhost, or start it with a "token"',
      )
    throw new HttpError(403, 'the inspector is read-only; start it with a "token" to allow changes')
  }
  if (access === 'none') response.setHeader('www-authenticate', 'Basic realm="grapevine-rx", charset="UTF-8"')
  throw new HttpError(401, 'missing or invalid bearer token; send it as Authorization: Bearer TOKEN')
}

/**
 * Returns a request's access level. Browsers send the token using Basic auth, and then attach it automatically, even to
 * requests that another site triggers (CSRF). Basic auth is therefore read-only. Writes require
 * `Authorization: Bearer`, which browsers never add automatically.
 *
 * Without a token, we only listen on loopback. A malicious site could still reach us by pointing its own domain at
 * 127.0.0.1 (DNS rebinding), but the `Host` header would name that domain, so we check the header.
 */
export const accessOf = ({ headers }: IncomingMessage, token: string | undefined): Access => {
  if (token === undefined) return isLoopbackHeader(headers.host) ? 'read' : 'none'
  const [scheme = '', credentials = ''] = headers.authorization?.split(/ +/) ?? []
  if (scheme.toLowerCase() === 'bearer' && isEqual(credentials, token)) return 'write'
  return scheme.toLowerCase() === 'basic' && isEqual(passwordOf(credentials), token) ? 'read' : 'none'
}

const isLoopbackHeader = (host: string | undefined): boolean => {
  const url = `http://${String(host)}/`
  return URL.canParse(url) && isLoopback(new URL(url).hostname.replace(/[[\]]/g, ''))
}

/** Trims the password, because a pasted token often comes with a space or a newline. Tokens contain neither. */
const passwordOf = (credentials: string): string => {
  const login = Buffer.from(credentials, 'base64').toString()
  return login.slice(login.indexOf(':') + 1).trim()
}

/** Compares in constant time. `timingSafeEqual` needs inputs of equal length, so we compare hashes. */
const isEqual = (given: string, token: string): boolean => timingSafeEqual(hash(given), hash(token))

const hash = (text: string): Buffer => createHash('sha256').update(text).digest()
