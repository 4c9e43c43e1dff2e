import { createPrivateKey, X509Certificate } from 'node:crypto'
import { createSecureContext, type TLSSocket } from 'node:tls'
import { ConfigError } from '../../../lib/errors.js'

/** PEM text, or the bytes of a file that holds it. */
type Pem = string | Uint8Array

const textOf = (pem: Pem): string => (typeof pem === 'string' ? pem : Buffer.from(pem).toString())

/** A node's certificate, and whose certificates it accepts. */
export interface TlsCredentials {
  /** The certificates of the authorities whose nodes this node accepts. */
  readonly ca: Pem | readonly Pem[]
  /** This node's certificate, followed by intermediate ones. It must be valid for servers and for clients. */
  readonly cert: Pem
  /** The private key of the certificate. */
  readonly key: Pem
}

/** Prepares credentials for Node. Throws a `ConfigError` that says what is wrong, and never quotes the private key. */
export const readCredentials = (credentials: TlsCredentials) => {
  if (typeof credentials !== 'object' || (credentials as unknown) === null)
    throw new ConfigError('option "tls" must be an object with "ca", "cert" and "key", each PEM text')
  for (const part of ['ca', 'cert', 'key'] as const) {
    if (((credentials[part] as Pem | null | undefined) ?? '').length === 0)
      throw new ConfigError(`option "tls" needs "${part}": PEM text, as in readFileSync('${part}.pem')`)
  }
  const { cert, key } = credentials
  const authorities = [credentials.ca].flat()
  for (const ca of authorities) attempt(notPem('ca'), () => new X509Certificate(textOf(ca)))
  const certificate = attempt(notPem('cert'), () => new X509Certificate(textOf(cert)))
  const privateKey = attempt(notKey, () => createPrivateKey(textOf(key)))
  if (!certificate.checkPrivateKey(privateKey)) throw new ConfigError(`option "tls": ${otherKey}`)
  const options = { ca: authorities.map(textOf), cert: textOf(cert), key: textOf(key), minVersion: 'TLSv1.3' } as const
  // All outbound connections share it, because creating it takes longer than a handshake.
  const context = attempt('"tls" cannot be used', () => createSecureContext(options))
  return { options, context, dateFault: dateCheckOf(certificate) }
}

const notKey = '"key" is not a private key in PEM without a passphrase'
const otherKey = '"key" is not the private key of "cert"; both may have been renewed one after the other'
const notPem = (part: string): string =>
  `"${part}" is not a certificate in PEM; pass the content of the file, not its path`

const attempt = <T>(fault: string, make: () => T): T => {
  try {
    return make()
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    throw new ConfigError(`option "tls": ${fault}${code === undefined ? '' : ` (${code})`}`)
  }
}

/** The certificate that the other side presented. */
export interface PeerCertificate {
  /** The DNS names, IP addresses and URIs that it was issued for (its subject alternative names). */
  readonly names: readonly string[]
  /** Why it is not accepted now. Read it for each message, because a connection may outlast its certificate. */
  readonly fault: string | undefined
}

/**
 * Reads and checks the certificate of the other side.
 *
 * Node reports an expired certificate of a client to neither side, and does not check a resumed session again. So each connection is
 * accepted first and checked here, and the other side is then told why it is refused.
 */
export const readCertificate = (socket: TLSSocket): PeerCertificate => {
  const certificate = socket.getPeerX509Certificate()
  if (certificate === undefined) return { names: [], fault: 'no certificate was presented' }
  const dateFault = dateCheckOf(certificate)
  const untrusted = chainFault(socket)
  return {
    names: namesIn(certificate.subjectAltName),
    get fault() {
      return dateFault() ?? untrusted
    },
  }
}

/** Returns a function that says why the certificate is not valid at the time of its call. */
const dateCheckOf = ({ validFrom, validTo }: X509Certificate): (() => string | undefined) => {
  const [fromMs, toMs] = [Date.parse(validFrom), Date.parse(validTo)]
  return () => {
    const nowMs = Date.now()
    if (nowMs >= fromMs && nowMs <= toMs) return undefined
    const fault = nowMs < fromMs ? `is not valid before ${iso(fromMs)}` : `expired at ${iso(toMs)}`
    return `the certificate ${fault}, and the local time is ${iso(nowMs)}`
  }
}

/** Unlike `toISOString`, this does not throw for an invalid date. */
const iso = (ms: number): string => new Date(ms).toJSON()

const chainFault = ({ authorized, authorizationError }: TLSSocket): string | undefined => {
  if (authorized) return undefined
  const code = String(authorizationError)
  const hint = code.includes('PURPOSE') ? ': it must be valid for servers and for clients' : ''
  return `the certificate is not accepted (${code}${hint})`
}

/** Node writes names as `DNS:a, IP Address:10.0.0.1`, and quotes a name as JSON if it contains special characters. */
const namesIn = (subjectAltName = ''): readonly string[] =>
  [...subjectAltName.matchAll(/(?:^|, )([^:,"]+):("(?:[^"\\]|\\.)*"|[^,"]*)/g)]
    .filter(([, kind]) => kind === 'DNS' || kind === 'IP Address' || kind === 'URI')
    .map(([, , name = '']) => (name.startsWith('"') ? (JSON.parse(name) as string) : name))
