import { createHash, timingSafeEqual } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { isLoopback } from '../../../lib/hosts.js'

/**
 * What the sender of a request may do.
 *
 * - `none`: nothing.
 * - `read`: see everything.
 * - `write`: also change values and let the node leave.
 */
export type Access = 'none' | 'read' | 'write'

/**
 * Checks a request.
 *
 * With a token, browsers send it as the password of a login, which they also attach to requests that other sites cause. So a login
 * may only read, and writing takes the `Authorization: Bearer` header.
 *
 * Without a token, the server only listens on loopback. A website can give its own name the address 127.0.0.1 and so make the
 * browser read this server, but the `Host` header then contains that name.
 */
export const accessOf = ({ headers }: IncomingMessage, token: string | undefined): Access => {
  if (token === undefined) return isLoopback(hostName(headers.host ?? '')) ? 'read' : 'none'
  const [scheme = '', credentials = ''] = (headers.authorization ?? '').split(' ')
  switch (scheme.toLowerCase()) {
    case 'bearer':
      return isEqual(credentials, token) ? 'write' : 'none'
    case 'basic':
      return isEqual(passwordOf(credentials), token) ? 'read' : 'none'
    default:
      return 'none'
  }
}

const hostName = (host: string): string => {
  const url = `http://${host}/`
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, '') : 'unknown'
}

const passwordOf = (credentials: string): string =>
  Buffer.from(credentials, 'base64')
    .toString()
    .replace(/^[^:]*:/, '')

/** Takes the same time for every wrong token: the comparison is between hashes, which have equal lengths. */
const isEqual = (given: string, token: string): boolean => timingSafeEqual(hash(given), hash(token))

const hash = (text: string): Buffer => createHash('sha256').update(text).digest()
